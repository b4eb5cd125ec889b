/**
 * The web UI's style sheet. It follows the system's light or dark mode and uses one or two columns depending on the
 * width. `#verdict` is the one-line health summary, `#late` the banner shown when a refresh fails, `.use` a pool's
 * usage bar, and `.none` the hint shown in an empty section.
 */
export const STYLE = `:root {
  --ground: #f6f7f8; --sheet: #fff; --line: #dfe3e7; --text: #1b2127; --quiet: #56616c;
  --accent: #0b6a7c; --tint: #e3f2f5; --good: #1d6b3c; --bad: #b3261e; --bad-tint: #fcebe9;
  font: 15px/1.5 system-ui, sans-serif; color: var(--text); background: var(--ground); scroll-padding-top: 1rem;
}
@media (prefers-color-scheme: dark) {
  :root {
    --ground: #12161a; --sheet: #1a2026; --line: #2f3840; --text: #e4e8ec; --quiet: #a0abb6;
    --accent: #62c3d6; --tint: #17333a; --good: #7fcf9b; --bad: #ff9d94; --bad-tint: #3a1f1e;
  }
}
@media (prefers-reduced-motion: no-preference) {
  :root { scroll-behavior: smooth; }
  .use i { transition: background-size .4s; }
}
* { box-sizing: border-box; }
[hidden] { display: none !important; }
body { max-width: 90rem; margin: 0 auto; padding: 1rem; }
h1, h2, p, ul, ol, pre { margin: 0; padding: 0; }
h1 { font-size: 1.25rem; }
h2 { font-size: 1rem; margin-bottom: .5rem; }
ul, ol { list-style: none; }
small, time, .use span, li > span { color: var(--quiet); font-size: .85rem; }
small { display: block; }
li, pre, .service, .node { overflow-wrap: anywhere; }
.good { color: var(--good); }
.bad { color: var(--bad); }
:focus-visible { outline: 2px solid var(--accent); outline-offset: 2px; border-radius: 2px; }

header { display: flex; flex-wrap: wrap; align-items: baseline; gap: .25rem 1rem; margin-bottom: 1rem; }
#verdict { flex: 1; font-weight: 600; }
#verdict.good::before { content: "✓ "; }
#verdict.bad::before { content: "✗ "; }
nav { display: flex; flex-wrap: wrap; gap: 0 1rem; }
nav a { color: var(--accent); padding: .25rem 0; }

#late, #problems li { background: var(--bad-tint); border-left: 3px solid var(--bad); padding: .5rem .75rem; margin-bottom: .5rem; }
#problems { max-height: 40vh; overflow: auto; }
#main { display: grid; gap: 1rem; }
#side { display: grid; gap: 1rem; align-content: start; }
#side section, #addresses-part { background: var(--sheet); border: 1px solid var(--line); border-radius: 6px; padding: 1rem; min-width: 0; }
/* Show hints only in empty sections. Hide an empty problem or session list, and an empty table with its search box. */
section:has(li, td) .none, :is(#problems-part, #sessions-part):not(:has(li)), section:not(:has(td)) :is(input, table) { display: none; }
.none { color: var(--quiet); }
pre { margin-top: .5rem; padding: .75rem; background: var(--ground); color: var(--text); font-size: .8rem; white-space: pre-wrap; }

#side li { display: flex; flex-wrap: wrap; justify-content: space-between; align-items: baseline; column-gap: .5rem; padding: .5rem 0; border-top: 1px solid var(--line); }
#side li > :is(div, small) { width: 100%; }
#side li:first-child { border-top: 0; padding-top: 0; }
#side li:last-child { padding-bottom: 0; }
li > span, .since { white-space: nowrap; }
.use { margin: .125rem 0 .25rem; }
.use i { display: block; height: 6px; border-radius: 3px; background: linear-gradient(var(--accent) 0 0) no-repeat var(--line); }
.use i.full { background: var(--bad); }

#find { width: 100%; font: inherit; color: inherit; background: var(--ground); border: 1px solid var(--quiet); border-radius: 4px; padding: .4rem .6rem; margin-bottom: .5rem; }
::placeholder { color: var(--quiet); opacity: 1; }
table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums; }
th { text-align: left; font-weight: 600; }
thead th { color: var(--quiet); font-size: .85rem; }
th, td { padding: .35rem .75rem .35rem 0; vertical-align: top; }
tbody tr { border-top: 1px solid var(--line); }
.moved { background: var(--tint); box-shadow: -.5rem 0 var(--tint), .5rem 0 var(--tint); }
mark { color: var(--accent); background: none; font-size: .85rem; }

@media (min-width: 60rem) {
  #main { grid-template-columns: 22rem 1fr; align-items: start; }
  /* Limit the height of each list, so that Pools, Nodes and Recent moves all stay visible. */
  #side :is(ul, ol) { max-height: 24rem; overflow: auto; }
  .service { min-width: 9rem; }
  .node { min-width: 13rem; }
  #problems-part { grid-column: 1 / -1; }
}
@media (max-width: 75rem) { .wide-screen-only { display: none; } }
@media (max-width: 45rem) {
  thead { display: none; }
  table, tbody { display: block; }
  tbody tr { display: grid; grid-template-columns: 1fr auto; padding: .4rem 0; }
  th, td { padding: 0; overflow-wrap: anywhere; }
  .node, .since { text-align: right; padding-left: .75rem; }
  .node { grid-area: 1 / 2; }
  .ports { order: 1; grid-column: 1 / -1; }
  .service, .ports, .since { color: var(--quiet); font-size: .85rem; }
}
`;
