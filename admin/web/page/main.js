// Polls the nodes, and draws totals, charts and lists.
let overview = null;

const tile = (name, value, isHot) => el("div", "tile" + (isHot ? " hot" : ""), el("b", "", value), el("span", "soft", name));

const svg = (tag, attributes) => withAttributes(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes);

// chart draws one or two lines on a scale from 0.
const chart = (name, values, { format = (v) => v.toLocaleString("en"), second = [], hotFrom = Infinity } = {}) => {
  const peak = Math.max(...values, 0), top = Math.max(peak, ...second) || 1, steps = Math.max(values.length - 1, 1);
  const line = (list, cls) => svg("polyline", { class: cls, points: list.map((v, i) => (100 * i) / steps + "," + (39 - (38 * v) / top)).join(" ") });
  const picture = svg("svg", { viewBox: "0 0 100 40", preserveAspectRatio: "none", "aria-hidden": true });
  picture.append(line(second, "second"), line(values, ""));
  return el("div", "card chart" + (peak >= hotFrom ? " hot" : ""), el("span", "soft", name), picture,
    el("div", "figures", el("b", "", format(values.at(-1))), el("span", "soft", "peak " + format(peak))));
};

const drawCharts = ({ history: h, longest_wait_ms: longest }) => {
  fill("charts-note", "all buckets, last " + count(Math.max(Math.round(((h.in_use.length - 1) * h.every_ms) / 60000), 1), "minute"));
  fill("charts", chart("in use (pale: open)", h.in_use, { second: h.open }), chart("waiting", h.waiting, { hotFrom: Math.max(...longest) >= noticeableWaitMS ? 1 : Infinity }),
    withAttributes(chart("longest wait", longest, { format: time, hotFrom: noticeableWaitMS }), { id: "wait-chart" }),
    chart("requests per second", h.requests_s), chart("response time", h.served_ms, { format: time }), chart("errors per second", h.errors_s, { hotFrom: Number.MIN_VALUE }));
};

const drawNodes = (r) => {
  const report = r.fleet, members = report.nodes ?? [], silent = new Map(silentNodes());
  const member = (node) => members.find((m) => m.node === node && m.state === "alive") ?? members.find((m) => m.node === node);
  const names = [...new Set([r.node, ...members.map((m) => m.node), ...fleetState.nodes.map((n) => n.name)])].sort(byName);
  const answer = (node) => fleetState.nodes.find((n) => n.name === node && n.status !== "unknown");
  const total = (node, key, gossipKey = key) => answer(node)?.[key] ?? sum(bucketView.all.flatMap((b) => b.heard), (s) => s.node === node && s[gossipKey]);
  drawNodeFilter(names);
  fill("fleet-note", "ledger " + report.view.ledger + (report.view.phase === "inside" ? "" : ", this node is " + report.view.phase));
  fill("nodes", table(names, [
    ["node", (n) => el("span", "", nodeButton(n), n === r.node && " (this)"), "one"], ["status", (n) => answer(n)?.status && pill(answer(n).status)],
    ["gossip", (n) => member(n)?.state ?? "unknown"], ["version", (n) => member(n)?.version],
    ["clients", (n) => answer(n)?.clients ?? "?", "n"], ["waiting", (n) => total(n, "waiting"), "n"],
    ["in use", (n) => total(n, "in_use"), "n"], ["open", (n) => total(n, "open"), "n"], ["slots", (n) => total(n, "slots", "owned"), "n"],
    ["problem", (n) => silent.has(n) && el("span", "bad", silent.get(n)), "w"],
  ], "", { key: (n) => n }));
};

const drawFleet = (r) => {
  const buckets = bucketRows(r.fleet), shownProblems = 5, unanswered = silentNodes();
  const total = (key) => sum(buckets, (b) => b[key]), troubled = buckets.filter((b) => severity(b.status) > 0).length;
  const unchecked = buckets.filter((b) => b.status === "unchecked").length;
  const answered = fleetState.nodes.filter((n) => n.status !== "unknown").length;
  drawHeader(r.status, buckets);
  fill("tiles", r.fleet && tile("nodes answering", answered + " of " + Math.max(fleetState.nodes.length, r.fleet.view.members), answered < fleetState.nodes.length),
    tile("buckets with problems", troubled + " of " + buckets.length, troubled > 0), unchecked > 0 && tile("buckets unchecked", unchecked + " of " + buckets.length), tile("clients", fleetState.clients),
    tile("waiting", fleetState.waiting, buckets.some(hasQueue)), tile("connections in use", total("in_use")), tile("open, limit " + total("limit").toLocaleString("en"), total("open")));
  const problems = [
    unanswered.length > 0 && noAnswer(unanswered) + " Connection counts there come from gossip; clients and bucket status are missing.",
    r.fleet?.ledger_error && "Ledger: " + r.fleet.ledger_error,
  ].filter(Boolean);
  drawFolded("problems", fleetState.problem_texts, shownProblems, "problem", (texts) => [...texts, ...problems].map((p) => el("p", "bad", p)));
  drawFolded("advice", fleetState.advice_texts, shownProblems, "finding", (texts) => texts.map((text) => el("p", "advice", text)));
  Object.assign(bucketView, { all: buckets, fleet: !!r.fleet });
  drawBuckets();
  drawHolders();
  drawDayMenu();
  drawSavedTables();
  $("fleet-part").hidden = !r.fleet;
  $("node-filter").hidden = !r.fleet;
  if (r.fleet) drawNodes(r);
  drawDirectory(!!r.fleet);
  drawPauses();
  drawLists(r);
};

const drawLists = (r) => {
  const waiting = sum(rowsOf("buckets"), (s) => isChosen(s.node) && s.waiting), missing = missingNodes();
  const bucket = ["bucket", (x) => x.bucket, "one"], client = ["client", clientLink, "n"], byClient = { key: clientKey };
  const node = r.fleet && ["node", (x) => x.node && nodeButton(x.node), "one"];
  fill("lists-note", missing.length > 0 && el("p", "bad", "These lists lack " + missing.join(", ") + ": no answer."));
  drawShortList("waiting", { list: "waiters", show: "QUEUE", title: "Waiting for a connection", noun: "client", rank: (x) => x.waited_ms, draw: (rows) => table(rows, [
    ["waiting for", (x) => waitTime(x.waited_ms), "n"], node, bucket, ["position", (x) => x.position > 0 && x.position + " of " + x.of, "n"], client, ["who", who, "w"], ["why", (x) => x.why, "w"], killColumn,
  ], waiting > 0 ? waiting + " waiting, but not listed." : "No client is waiting.", byClient) });
  const blockers = fleetState.holders.filter((x) => x.likely_blocker || (x.held_ms >= 1000 && fleetState.buckets.some((b) => b.id === x.bucket && hasQueue(b) && b.waiting > (b.paused_waiting ?? 0)))); // brief queues must not make the page jump
  $("blockers-part").hidden = blockers.length === 0;
  fill("blockers-title", blockers.some((x) => x.confirmed) ? "Head blockers" : blockers.some((x) => x.likely_blocker) ? "Likely blockers" : blockers.some((x) => x.suspect) ? "Examine first" : "Held longest");
  fill("blockers-note", ...blockers.filter((x) => x.warning || x.remedy).map((x) => el("p", "advice", x.bucket + (x.confirmed ? ", SPID " + x.spid : "") + ": " + (x.warning || x.remedy))));
  const candidates = blockers.flatMap((x) => [x, ...(x.other_candidates || []).map((other) => ({ ...other, isCandidate: true }))]);
  fill("blockers", table(candidates, [
    ["held for", (x) => x.client !== 0 && time(x.held_ms), "n"], node, bucket, ["SPID", (x) => Boolean(x.spid) && String(x.spid), "n"], client, ["who", who, "w"], ["state", activity, "w"],
    ["finding", holderFinding, "w"], killBlockerColumn,
  ], "", { key: (x) => [x.bucket, x.spid, clientKey(x), x.kill_command].join(" ") }),
  ...blockers.map((x) => moreRows((x.candidates ?? 0) - 1 - (x.other_candidates?.length ?? 0), "candidate", () => listHolders(x.bucket))));
  $("errors-part").hidden = fleetState.errors.length === 0;
  drawFolded("errors", fleetState.errors, listRows, "cause", (rows) => [table(rows, [
    ["errors", (x) => hot(x.count), "n"], ["cause", (x) => x.cause, "one"], bucket, ["example", who, "w"], ["message", (x) => el("span", "name", x.message), "w"],
  ], "")]);
  // The rank is the connection time, because each node's percentages have another base.
  drawShortList("statements", { list: "statements", show: "STATEMENTS", title: "Statements", noun: "statement", rank: (x) => x.served_ms + x.kept_idle_ms, draw: (rows) => table(rows, [
    [r.fleet ? "of its node" : "of the pool", (x) => x.of_pool_pct + " %", "n"], node, bucket, ["calls", (x) => x.calls, "n"], ["running", (x) => x.running, "n"], ["waiting", (x) => x.waiting, "n"], ["server time", (x) => time(x.served_ms), "n"],
    ["longest", (x) => time(x.longest_ms), "n"], ["kept idle", (x) => time(x.kept_idle_ms), "n"], ["waited", (x) => time(x.waited_ms), "n"], ["rows", (x) => x.rows, "n"],
    ["errors", (x) => hot(x.errors), "n"], ["pins", (x) => x.pins, "n"], ["statement", (x) => el("span", "name", code(x.statement), " ", el("span", "soft", x.apps || x.users)), "w"],
  ], "No statement has run.") });
  drawShortList("pooling", { list: "held_for", show: "POOLING", title: "Why connections are in use", noun: "row", rows: 24, rank: (x) => x.backends, draw: (rows) => table(rows, [
    ["connections", (x) => x.backends > 0 && x.backends, "n"], ["idle holders", (x) => x.idle_holders > 0 && x.idle_holders, "n"], node, bucket, ["longest", (x) => x.longest_ms > 0 && time(x.longest_ms), "n"],
    ["why", (x) => (x.statement ? el("span", "name", x.why, " ", code(x.statement)) : x.why), "w"], ["applications", (x) => el("span", "name", x.apps), "w"], ["remedy", (x) => x.what_helps, "w"],
  ], "No connection is open.") });
  $("pins-part").hidden = !answering().some((s) => s.pooling === "transaction") && rowsOf("pins").length === 0;
  drawShortList("pins", { list: "pins", show: "PINS", title: "Pinned clients", noun: "pin", rank: (x) => x.pinned_ms, draw: (rows) => table(rows, [
    ["pinned for", (x) => time(x.pinned_ms), "n"], node, bucket,
    ["reason", (x) => el("span", "name", x.reason + (x.name ? " " + x.name : ""), x.why_not_saved && el("span", "name soft", "not saved: " + x.why_not_saved))], client,
    ["who", who, "w"], ["statement", (x) => code(x.statement), "w"], killColumn,
  ], "No client is pinned.", { key: (x) => [clientKey(x), x.reason, x.name].join(" ") }) });
};

const drawActors = (r) => {
  fill("actors", table(r.kinds, [
    ["kind", (x) => withAttributes(el("a", "", x.kind), { href: link({ kind: x.kind, format: "json", state: 1 }) })], ["alive", (x) => x.count, "n"],
    ["handled", (x) => x.handled, "n"], ["dropped", (x) => x.dropped, "n"], ["restarts", (x) => x.restarts, "n"],
  ], "None.", { plain: true }));
};

let drawPending = false;
const drawSoon = () => {
  if (drawPending) return;
  drawPending = true;
  setTimeout(() => {
    drawPending = false;
    if (overview) drawFleet(overview);
  }, 50);
};
$("node-filter").onchange = drawSoon;

const pollThisNode = async () => {
  try {
    overview = await get({ format: "json" });
    fill("about", overview.version + ", up " + time(overview.uptime_ms));
    drawSoon();
    drawCharts(overview);
    drawActors(overview);
    noteAnswer("overview");
  } catch (e) {
    noteFailure("overview", e);
  }
};

const repeat = async (poll, ms) => {
  if (loginRejected) return;
  await poll();
  setTimeout(repeat, document.hidden ? Math.max(ms, 5000) : ms, poll, ms);
};
repeat(pollThisNode, 1000);
// A round is not awaited, because a node that is down delays its end by seconds.
repeat(() => void ((!document.hidden || !rounds.complete) && pollNodes(drawSoon)), 2000);
repeat(() => document.hidden || loadDay(), 15000);
document.addEventListener("visibilitychange", () => document.hidden || loginRejected || Promise.all([pollThisNode(), pollNodes(drawSoon), loadDay()]));
