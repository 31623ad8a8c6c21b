// The table of buckets: one row for each, summed over all nodes.

// severity orders states; an unknown one counts as a failure.
const severity = (status) => ({ ok: 0, up: 0, removed: 0, plain: 0, unchecked: 0, waiting: 1, paused: 2, disabled: 2 })[status] ?? 3;
const pill = (status, label) => el("span", "pill " + (status === "plain" || status === "unchecked" ? "plain" : ["", "warn", "warn", "bad"][severity(status)]), label ?? status);

/** @param {{unchecked_ms: number}} b */
const whyUnchecked = (b) => "No connection to this server has been open for " + time(b.unchecked_ms) + ", so Sluice does not know whether it is up. The next request will show that.";

const hasQueue = (b) => b.waiting > 0 && b.oldest_wait_ms >= noticeableWaitMS;
const waitingCount = (b) => (hasQueue(b) ? hot(b.waiting) : b.waiting);

// bucketRows labels the summary's buckets. Only gossip knows a removed bucket that still has connections.
const bucketRows = (report) => {
  const gossip = new Map(report?.buckets?.map((b) => [b.bucket, b])), known = new Set(fleetState.buckets.map((b) => b.id));
  const removed = [...gossip.values()].filter((b) => rounds.complete && !known.has(b.bucket) && b.open > 0).map((b) => ({ ...b, id: b.bucket, status: "removed", limit: 0, nodes: [], oldest_wait_ms: 0, clients: 0 }));
  return [...fleetState.buckets, ...removed].map(({ nodes = [], ...b }) => {
    // "waiting" only sets the color and the order. The label is the status that the console shows.
    const label = b.unchecked_ms > 0 ? "unchecked" : b.status;
    const status = b.status === "ok" && hasQueue(b) ? "waiting" : label, heard = gossip.get(b.id)?.nodes ?? [];
    const on = nodes.length > 0 && nodes.length < fleetState.nodes.length ? " on " + (nodes.length === 1 ? nodes[0] : count(nodes.length, "node")) : "";
    return { ...b, bucket: b.id, status, label: label + on, heard, difference: sum(heard, (s) => Math.abs(s.difference)) };
  });
};

// sharesOf puts each node's row of SHOW BUCKETS beside what gossip last reported.
const sharesOf = (b) => {
  const shares = new Map(b.heard.map((s) => [s.process, { ...s, held: s.owned, status: answering().some((a) => a.process === s.process) && "removed" }]));
  for (const row of rowsOf("buckets")) if (row.bucket === b.bucket) shares.set(row.process, { ...shares.get(row.process), ...row });
  return [...shares.values()].filter((s) => s.status !== "removed" || s.open > 0).sort((x, y) => byName(x.node, y.node));
};

const usageBar = (b) => el("div", "bar", ...[["use", b.in_use], ["idle", b.open - b.in_use]].map(([cls, n]) => {
  const part = el("i", cls);
  part.style.width = (b.limit > 0 ? Math.min((100 * Math.max(n, 0)) / b.limit, 100) : 0) + "%";
  return part;
}));

const waitTime = (ms) => el("span", ms >= noticeableWaitMS ? "hot" : "", time(ms));
const isFull = (b) => b.limit > 0 && b.in_use >= b.limit;

const bucketView = { all: [], fleet: false, sortBy: "status", reversed: false, expanded: new Set() };
const byName = new Intl.Collator("en", { numeric: true }).compare;
const mostFirst = (value) => (x, y) => value(y) - value(x);

const toggleDetails = (b) => {
  if (!bucketView.expanded.delete(b.bucket)) bucketView.expanded.add(b.bucket);
  drawBuckets();
};

// The fourth item of a column is its order.
const numberColumn = (title, key, cell = (n) => n, cls = "n") => [title, (b) => cell(b[key]), cls, mostFirst((b) => b[key])];
const bucketColumns = () => [
  ["bucket", (b) => button("expand", b.bucket, { "aria-expanded": bucketView.expanded.has(b.bucket) }, () => toggleDetails(b)), "one", (x, y) => byName(x.bucket, y.bucket)],
  ["status", (b) => withAttributes(pill(b.status, b.label), b.unchecked_ms > 0 ? { title: whyUnchecked(b) } : {}), "one", (x, y) => severity(y.status) - severity(x.status) || hasQueue(y) * y.waiting - hasQueue(x) * x.waiting || isFull(y) - isFull(x)],
  ["waiting", waitingCount, "n", mostFirst((b) => b.waiting)], numberColumn("longest wait", "oldest_wait_ms", (ms) => ms > 0 && waitTime(ms), "n wide"),
  numberColumn("clients", "clients", undefined, "n wide"), ["pooling", (b) => b.pooling, "one soft wide", (x, y) => byName(x.pooling ?? "", y.pooling ?? "")],
  numberColumn("in use", "in_use"), numberColumn("open", "open", undefined, "n wide"), numberColumn("limit", "limit"),
  ["usage", usageBar, "wide", mostFirst((b) => b.in_use / (b.limit || 1))],
  bucketView.fleet && numberColumn("ledger difference", "difference", hot, "n wide"),
  ["server", (b) => b.server, "one soft wide", (x, y) => byName(x.server ?? "", y.server ?? "")],
].filter(Boolean);

const bucketDetails = (b, width) => {
  const fleet = bucketView.fleet, shares = sharesOf(b);
  const cell = el("td", "", el("div", "contained", el("p", "narrow soft", b.server), b.unchecked_ms > 0 && el("p", "soft", whyUnchecked(b)), ...shares.filter((s) => s.error).map((s) => el("p", "bad", s.node + ": " + s.error)), table(shares, [
    ["node", (s) => (fleet ? nodeButton(s.node) : s.node), "one"], ["status", (s) => (s.status ? pill(s.status === "ok" && s.unchecked_ms > 0 && s.open === 0 ? "unchecked" : s.status) : "no answer"), "one"], ["waiting", waitingCount, "n"],
    ["longest wait", (s) => s.waiting > 0 && time(s.oldest_wait_ms), "n narrow"],
    ["clients", (s) => s.clients, "n"], ["pooling", (s) => s.pooling, "one"], ["in use", (s) => s.in_use, "n"], ["idle", (s) => s.idle, "n"], ["opening", (s) => s.opening, "n"], ["resetting", (s) => s.cleaning, "n"], ["open", (s) => s.open, "n"], ["slots", (s) => s.held, "n"],
    fleet && ["owned: gossip", (s) => s.owned, "n"], fleet && ["owned: ledger", (s) => (s.ledger < 0 ? "?" : s.ledger), "n"], fleet && ["lent", (s) => s.lent, "n"], fleet && ["borrowed", (s) => s.borrowed, "n"],
    fleet && ["gossip age", (s) => s.age_ns >= 0 && time(Math.round(s.age_ns / 1e6)), "n"],
  ], "", { plain: true })), el("div", "actions", button("", "List holders", {}, () => listHolders(b.bucket)), button("", "List clients", {}, () => searchFor("bucket", b.bucket)), ...(mayKill && b.status !== "removed" ? pauseButtons(b.bucket, shares) : [])));
  return withAttributes(el("tr", "details", withAttributes(cell, { colspan: width })), { "data-key": "details " + b.bucket });
};

const sortHeader = ([title, , cls]) => {
  const v = bucketView, th = el("th", cls, button("sort", title, {}, () => {
    v.reversed = v.sortBy === title && !v.reversed;
    v.sortBy = title;
    drawBuckets();
    $("buckets").scrollTop = 0;
  }));
  const ascending = ["bucket", "server", "pooling"].includes(title) !== v.reversed;
  return withAttributes(th, v.sortBy === title ? { "aria-sort": ascending ? "ascending" : "descending" } : {});
};

const noBucketMatches = "No bucket matches the filter. To find a computer, user or application, search for clients at the top of the page.";
const bucketFilter = () => $("bucket-filter").value.trim().toLowerCase();
const filteredBuckets = () => bucketView.all.filter((b) => [b.bucket, b.label, b.server, b.pooling].join("\n").toLowerCase().includes(bucketFilter()));

const drawBuckets = () => {
  const v = bucketView, columns = bucketColumns(), filter = bucketFilter();
  const order = (columns.find(([title]) => title === v.sortBy) ?? columns[0])[3];
  const shown = filteredBuckets().sort((x, y) => (v.reversed ? order(y, x) : order(x, y)) || byName(x.bucket, y.bucket));
  fill("buckets-note", (filter ? shown.length + " of " : "") + count(v.all.length, "bucket") + (v.fleet ? ", connections of all nodes" : ""));
  fill("buckets-legend", shown.some((b) => b.status === "unchecked") && "unchecked: no connection is open, so Sluice does not know whether the server is up.");
  fill("buckets", shown.length === 0 ? el("div", "none", noBucketMatches) : el("table", "", el("thead", "", el("tr", "", ...columns.map(sortHeader))),
    el("tbody", "", ...shown.flatMap((b) => [tableRow(b, columns, "bucket " + b.bucket), v.expanded.has(b.bucket) && bucketDetails(b, columns.length)]))));
};
$("bucket-filter").oninput = () => {
  holdersBucket.value = "";
  drawBuckets();
  drawHolders();
};
