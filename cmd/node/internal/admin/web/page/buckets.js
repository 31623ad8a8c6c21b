// The table of buckets: one row for each, summed over all nodes.

// severity orders states; an unknown one counts as a failure.
const severity = (status) => ({ ok: 0, removed: 0, waiting: 1, paused: 2, disabled: 2 })[status] ?? 3;
const pill = (status, label) => el("span", "pill " + ["", "warn", "warn", "bad"][severity(status)], label ?? status);

// mergeBuckets returns each bucket with one share per node. A share has the node's own answer
// (a row of SHOW BUCKETS) if there is one, and otherwise what gossip last reported.
const mergeBuckets = (report, answers) => {
  const buckets = new Map();
  for (const b of report?.buckets ?? []) {
    const shares = b.nodes.map((s) => ({ ...s, held: s.owned, oldest_wait_ms: s.oldest_wait_ms ?? 0 }));
    buckets.set(b.bucket, { bucket: b.bucket, limit: b.limit, shares });
  }
  for (const a of answers) {
    if (!buckets.has(a.bucket)) buckets.set(a.bucket, { bucket: a.bucket, limit: a.limit, shares: [] });
    const b = buckets.get(a.bucket), share = b.shares.find((s) => s.process === a.process);
    b.server ??= a.server;
    if (share) Object.assign(share, a);
    else b.shares.push(a);
  }
  const answered = new Set(answers.map((a) => a.process));
  for (const b of buckets.values()) {
    for (const s of b.shares) if (!s.status && answered.has(s.process)) s.status = "removed";
    b.shares = b.shares.filter((s) => s.status !== "removed" || s.open > 0);
  }
  return [...buckets.values()].filter((b) => b.shares.length > 0).map(summarize);
};

const summarize = (b) => {
  for (const key of ["in_use", "open", "waiting"]) b[key] = sum(b.shares, (s) => s[key]);
  b.difference = sum(b.shares, (s) => Math.abs(s.difference));
  b.oldest_wait_ms = Math.max(0, ...b.shares.map((s) => (s.waiting > 0 ? s.oldest_wait_ms : 0)));
  const known = b.shares.filter((s) => s.status);
  b.status = known.reduce((worst, s) => (severity(s.status) > severity(worst) ? s.status : worst), b.waiting > 0 ? "waiting" : "ok");
  if (b.shares.every((s) => s.status === "removed")) Object.assign(b, { status: "removed", limit: 0 });
  const affected = known.filter((s) => s.status === b.status);
  b.label = b.status;
  if (severity(b.status) > 1 && affected.length < b.shares.length) b.label += " on " + (affected.length === 1 ? affected[0].node : count(affected.length, "node"));
  return b;
};

const usageBar = (b) => el("div", "bar", ...[["use", b.in_use], ["idle", b.open - b.in_use]].map(([cls, n]) => {
  const part = el("i", cls);
  part.style.width = (b.limit > 0 ? Math.min((100 * Math.max(n, 0)) / b.limit, 100) : 0) + "%";
  return part;
}));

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
  ["status", (b) => pill(b.status, b.label), "one", (x, y) => severity(y.status) - severity(x.status) || y.waiting - x.waiting],
  numberColumn("waiting", "waiting", hot), numberColumn("longest wait", "oldest_wait_ms", (ms) => ms > 0 && el("span", "hot", time(ms)), "n wide"),
  numberColumn("in use", "in_use"), numberColumn("open", "open", undefined, "n wide"), numberColumn("limit", "limit"),
  ["usage", usageBar, "wide", mostFirst((b) => b.in_use / (b.limit || 1))],
  bucketView.fleet && numberColumn("ledger difference", "difference", hot, "n wide"),
  ["server", (b) => b.server, "one soft wide", (x, y) => byName(x.server ?? "", y.server ?? "")],
].filter(Boolean);

const bucketDetails = (b, width) => {
  const fleet = bucketView.fleet, shares = [...b.shares].sort((x, y) => byName(x.node, y.node));
  const cell = el("td", "", el("div", "contained", el("p", "narrow soft", b.server), ...shares.filter((s) => s.error).map((s) => el("p", "bad", s.node + ": " + s.error)), table(shares, [
    ["node", (s) => (fleet ? nodeButton(s.node) : s.node), "one"], ["status", (s) => (s.status ? pill(s.status) : "no answer"), "one"], ["waiting", (s) => hot(s.waiting), "n"],
    ["longest wait", (s) => s.waiting > 0 && time(s.oldest_wait_ms), "n narrow"],
    ["in use", (s) => s.in_use, "n"], ["idle", (s) => s.idle, "n"], ["opening", (s) => s.opening, "n"], ["resetting", (s) => s.cleaning, "n"], ["open", (s) => s.open, "n"], ["slots", (s) => s.held, "n"],
    fleet && ["owned: gossip", (s) => s.owned, "n"], fleet && ["owned: ledger", (s) => (s.ledger < 0 ? "?" : s.ledger), "n"], fleet && ["lent", (s) => s.lent, "n"], fleet && ["borrowed", (s) => s.borrowed, "n"],
    fleet && ["gossip age", (s) => s.age_ns >= 0 && time(Math.round(s.age_ns / 1e6)), "n"],
  ], "", { plain: true })), el("div", "actions", button("", "List clients", {}, () => searchFor("bucket", b.bucket)), ...(mayKill && b.status !== "removed" ? pauseButtons(b) : [])));
  return withAttributes(el("tr", "details", withAttributes(cell, { colspan: width })), { "data-key": "details " + b.bucket });
};

const sortHeader = ([title, , cls]) => {
  const v = bucketView, th = el("th", cls, button("sort", title, {}, () => {
    v.reversed = v.sortBy === title && !v.reversed;
    v.sortBy = title;
    drawBuckets();
    $("buckets").scrollTop = 0;
  }));
  const ascending = (title === "bucket" || title === "server") !== v.reversed;
  return withAttributes(th, v.sortBy === title ? { "aria-sort": ascending ? "ascending" : "descending" } : {});
};

const drawBuckets = () => {
  const v = bucketView, columns = bucketColumns(), filter = $("bucket-filter").value.trim().toLowerCase();
  const order = (columns.find(([title]) => title === v.sortBy) ?? columns[0])[3];
  const shown = v.all.filter((b) => [b.bucket, b.label, b.server].join("\n").toLowerCase().includes(filter))
    .sort((x, y) => (v.reversed ? order(y, x) : order(x, y)) || byName(x.bucket, y.bucket));
  fill("buckets-note", (filter ? shown.length + " of " : "") + count(v.all.length, "bucket") + (v.fleet ? ", connections of all nodes" : ""));
  fill("buckets", shown.length === 0 ? el("div", "none", "No bucket matches.") : el("table", "", el("thead", "", el("tr", "", ...columns.map(sortHeader))),
    el("tbody", "", ...shown.flatMap((b) => [tableRow(b, columns, "bucket " + b.bucket), v.expanded.has(b.bucket) && bucketDetails(b, columns.length)]))));
};
$("bucket-filter").oninput = drawBuckets;
