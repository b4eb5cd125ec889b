/**
 * The web UI's style sheet. It follows the system's light or dark mode and uses one or two columns depending on the
 * width. `#verdict` is the one-line health summary, `#late` the banner shown when a refresh fails, `.use` a pool's
 * usage bar, and `.none` the hint shown in an empty section.
 */
export const STYLE = `:root {
  --ground: #f6f7f8; --sheet: #fff; --line: #dfe3e7; --text: #1b2127; --quiet: #56616c;
  --accent: #0b6a7c; --tint: #e3f2f5; --good: #1d6b3c; --bad: #b3261e; --bad-tint: #fcebe9; --warning: #815400;
  font: 15px/1.5 system-ui, sans-serif; color: var(--text); background: var(--ground); scroll-padding-top: 1rem;
}
@media (prefers-color-scheme: dark) {
  :root {
    --ground: #12161a; --sheet: #1a2026; --line: #2f3840; --text: #e4e8ec; --quiet: #a0abb6;
    --accent: #62c3d6; --tint: #17333a; --good: #7fcf9b; --bad: #ff9d94; --bad-tint: #3a1f1e; --warning: #e8c06a;
  }
}
@media (prefers-reduced-motion: no-preference) {
  :root { scroll-behavior: smooth; }
  .use i { transition: background-size .4s; }
}
* { box-sizing: border-box; }
[hidden] { display: none !important; }
body { max-width: 96rem; margin: 0 auto; padding: 1rem; }
h1, h2, p, ul, ol, pre { margin: 0; padding: 0; }
h1 { font-size: 1.4rem; }
h2 { font-size: 1.15rem; margin-bottom: .75rem; }
ul, ol { list-style: none; }
small, time, .use span, li > span { color: var(--quiet); font-size: .85rem; }
small { display: block; font-weight: 400; }
li, pre, small, .service, .node { overflow-wrap: anywhere; }
.good { color: var(--good); }
.bad { color: var(--bad); }
.warning { color: var(--warning); }
.quiet { color: var(--quiet); }
:focus-visible { outline: 2px solid var(--accent); outline-offset: 2px; border-radius: 2px; }

header { display: flex; flex-wrap: wrap; align-items: baseline; gap: .25rem 1rem; margin-bottom: 1rem; }
#verdict { flex: 1; font-weight: 600; }
#verdict.good::before { content: "✓ "; }
#verdict.bad::before { content: "✗ "; }
nav { display: flex; flex-wrap: wrap; gap: 0 1rem; }
nav a { color: var(--accent); padding: .25rem 0; }

#late, #problems li { background: var(--bad-tint); border-left: 3px solid var(--bad); border-radius: 0 6px 6px 0; padding: .5rem .75rem; }
#late { margin-bottom: 1rem; }
#problems { display: grid; gap: .5rem; }
.affected { display: flex; flex-wrap: wrap; gap: 0 1.5rem; font-size: .85rem; }
.affected > * { padding: .15rem 0; }
.affected a { color: inherit; text-decoration: none; }
.affected b { text-decoration: underline; text-underline-offset: 2px; }
#show-all { display: none; font: inherit; color: var(--accent); background: none; border: 0; padding: .5rem 0 0; text-decoration: underline; cursor: pointer; }
/* Many problems must not push the addresses off the first screen. */
#problems-part:not(.expanded) li:nth-child(n + 5) { display: none; }
#problems-part:not(.expanded):has(li:nth-child(5)) #show-all { display: block; }

#main, #side { display: grid; grid-template-columns: minmax(0, 1fr); gap: 1rem; align-content: start; }
#side section, #addresses-part, #moves-part { background: var(--sheet); border: 1px solid var(--line); border-radius: 6px; padding: 1rem; }
/* Show hints only in empty sections. Hide an empty problem or session list, and an empty table with its search box. */
section:has(li, td) .none, :is(#problems-part, #sessions-part):not(:has(li)), section:not(:has(td)) :is(input, table) { display: none; }
.none { color: var(--quiet); }
pre { margin-top: .5rem; padding: .75rem; background: var(--ground); color: var(--text); font-size: .8rem; white-space: pre-wrap; }

#side li, #moves li { padding: .6rem 0; border-top: 1px solid var(--line); }
#side li:first-child, #moves li:first-child { border-top: 0; padding-top: 0; }
#side li:last-child, #moves li:last-child { padding-bottom: 0; }
#side li { display: flex; flex-wrap: wrap; justify-content: space-between; align-items: baseline; column-gap: .5rem; }
#side li > :is(div, small) { width: 100%; }
#moves li { display: grid; grid-template-columns: 7rem minmax(0, 2fr) minmax(0, 3fr); gap: 0 1rem; align-items: baseline; }
.range { display: inline-block; margin-right: .75rem; }
.mode { color: var(--accent); background: var(--tint); border-radius: 1rem; padding: 0 .6rem; }
.use { margin: .125rem 0 .25rem; }
.use i { display: block; height: 6px; border-radius: 3px; background: linear-gradient(var(--accent) 0 0) no-repeat var(--line); }
.use i.full { background: var(--bad); }

#find { width: 100%; font: inherit; color: inherit; background: var(--ground); border: 1px solid var(--quiet); border-radius: 4px; padding: .4rem .6rem; margin-bottom: .5rem; }
::placeholder { color: var(--quiet); opacity: 1; }
table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums; }
th { text-align: left; font-weight: 600; }
thead th { color: var(--quiet); font-size: .85rem; }
th, td { padding: .4rem 1.25rem .4rem 0; vertical-align: top; }
tr > :last-child { padding-right: 0; }
tbody tr { border-top: 1px solid var(--line); }
.status span { font-size: .85rem; white-space: nowrap; }
.status .good::before { content: "✓ "; }
.status .bad { background: var(--bad-tint); font-weight: 600; border-radius: 1rem; padding: .1rem .6rem; }
.moved { background: var(--tint); box-shadow: -.5rem 0 var(--tint), .5rem 0 var(--tint); }
mark { color: var(--accent); background: none; font-size: .85rem; }

@media (min-width: 75rem) {
  #main { grid-template: auto auto 1fr / minmax(0, 1fr) 24rem; gap: 0 1rem; align-items: start; }
  #problems-part { grid-area: 1 / 1 / 2 / 3; margin-bottom: 1rem; }
  #addresses-part { grid-area: 2 / 1; margin-bottom: 1rem; }
  #moves-part { grid-area: 3 / 1; }
  #side { grid-area: 2 / 2 / 4; }
}
/* A full-length IPv6 address fits on one line only in a wide window. */
@media (max-width: 88rem) { tbody th { overflow-wrap: anywhere; } }
@media (width > 52rem) { tbody th { min-width: 13rem; } .service, .node { min-width: 10rem; } }
@media (max-width: 52rem) {
  #problems-part:not(.expanded) li:nth-child(n + 3) { display: none; }
  #problems-part:not(.expanded):has(li:nth-child(3)) #show-all { display: block; }
  nav { width: 100%; justify-content: space-between; column-gap: .5rem; font-size: .9rem; }
  thead, td:empty { display: none; }
  table, tbody { display: block; }
  tbody tr { display: grid; grid-template-columns: minmax(0, 1fr) auto; column-gap: .5rem; padding: .5rem 0; }
  th, td { padding: 0; }
  .status { grid-area: 1 / 2; }
  .service, .node { grid-column: 1 / -1; }
  .service div:last-of-type, td small { display: inline; margin-right: .5rem; }
  th small:not(.lease) { display: none; }
  .node { color: var(--quiet); font-size: .85rem; }
  .node small { margin-left: .5rem; }
  #moves li { grid-template-columns: minmax(0, 1fr) auto; }
  #moves time { grid-area: 1 / 2; }
  #moves li > :last-child { grid-column: 1 / -1; }
}
`;
