/**
 * The web UI's HTML, before the script fills it with data from the cluster. `#verdict` shows the number of problems,
 * and `#late` is the banner that appears when the data could not be refreshed.
 */
export const DOCUMENT = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>Berth</title>
<link rel="stylesheet" href="style.css">
<script src="browser.js" defer></script>
</head>
<body>
<header>
<h1>Berth</h1>
<p id="verdict" role="status">Loading…</p>
<nav aria-label="On this page">
<a href="#addresses-part">Addresses <b id="addresses-count"></b></a>
<a href="#pools-part">Pools <b id="pools-count"></b></a>
<a href="#nodes-part">Nodes <b id="nodes-count"></b></a>
<a href="#moves-part">Moves <b id="moves-count"></b></a>
</nav>
</header>
<p id="late" role="alert" hidden></p>
<main id="main" hidden>
<section id="problems-part" aria-label="Problems"><ul id="problems"></ul>
<button id="show-all" type="button">Show all <span id="problems-count"></span> problems</button></section>
<section id="addresses-part"><h2>Addresses</h2>
<input id="find" type="search" placeholder="Find an address, Service or node" aria-label="Find an address, Service, port, pool or node">
<table>
<thead><tr><th>Address</th><th>Service</th><th>Status</th><th>Node</th></tr></thead>
<tbody id="pending"></tbody>
<tbody id="addresses"></tbody>
</table>
<div class="none"><p>No Service has an address yet. Once a pool exists, every Service of type LoadBalancer is assigned one:</p>
<pre tabindex="0">kubectl expose deployment NAME --type=LoadBalancer --port=80</pre></div></section>
<div id="side">
<section id="pools-part"><h2>Pools</h2>
<ul id="pools"></ul>
<div class="none"><p>Create an IPPool with free addresses from your network, outside your DHCP range. Berth assigns them to Services:</p>
<pre tabindex="0">kubectl apply -f - &lt;&lt;EOF
apiVersion: berth.dev/v1alpha1
kind: IPPool
metadata:
  name: default
spec:
  addresses:
    - 192.168.1.200-192.168.1.220
EOF</pre></div></section>
<section id="sessions-part"><h2>BGP sessions</h2>
<ul id="sessions"></ul></section>
<section id="nodes-part"><h2>Nodes</h2>
<ul id="nodes"></ul></section>
</div>
<section id="moves-part"><h2>Recent moves</h2>
<ol id="moves"></ol>
<p class="none">No address has moved since this controller started.</p></section>
</main>
</body>
</html>
`;
