// Draws the readiness report. It is fetched on demand, because it queries every node.
const maxReportRows = 300;

const clientShare = (n, all) => n.toLocaleString("en") + " of " + all.toLocaleString("en") + " (" + Math.round((100 * n) / Math.max(all, 1)) + "%)";
const appName = (a) => (a.other ? "(other applications)" : a.name || "(no name)");

const reportCard = (rows, columns) => rows.length > 0 && el("div", "card scroll tall", table(rows.slice(0, maxReportRows), columns, ""),
  rows.length > maxReportRows && el("div", "none", count(rows.length - maxReportRows, "more row") + ": run sluice report --bucket ID."));

const drawReport = (r) => {
  const measures = (b) => b.pooling !== "observe" && !b.observed_routes && (b.pooling === "transaction" || b.transaction_routes);
  const observed = r.buckets.filter((b) => b.clients > 0 && !measures(b)), bucket = ["bucket", (x) => x.bucket, "one"];
  const apps = observed.flatMap((b) => b.applications.map((a) => ({ ...a, bucket: b.id })));
  const findings = apps.flatMap((a) => (a.findings ?? []).map((f) => ({ ...f, bucket: a.bucket, app: a })));
  const hints = observed.flatMap((b) => [{ title: "Observed", text: b.observed }, ...(b.hints ?? [])].map((h) => ({ ...h, bucket: b.id })));
  const usage = [
    ["connections", (x) => x.connections, "n"], ["peak", (x) => x.peak_connections, "n"],
    ["pinned clients", (x) => clientShare(x.pinned_clients, x.clients), "n"],
  ];
  const example = (e) => el("span", "name", e.object && e.object + " ", code(e.statement));
  const id = ["bucket", (b) => b.id, "one"], measured = (title, field) => [title, (b) => (b.measured?.[field] ?? 0).toLocaleString("en"), "n"];
  const recommendation = ["recommendation", (b) => el("span", "name", b.summary, ...(b.notes ?? []).map((note) => el("span", "name soft", note))), "w"];
  const step = (s) => el("span", "name", s.text, s.configuration && el("pre", "", ...s.configuration.split("\n").map((line) => el("div", "", line))));
  fill("report-note", r.nodes.join(", ") + ", " + new Date(r.time).toLocaleTimeString());
  fill("report", el("p", "", el("b", "", r.verdict)), ...(r.notes ?? []).map((note) => el("p", "soft", note)),
    reportCard(r.buckets.filter(measures), [id, measured("requests", "requests"), measured("sustained use", "peak"), measured("use in short waves", "p99"), recommendation]),
    r.buckets.some(measures) && el("p", "note soft", "Use is the connections that clients need or wait for. Sustained use lasted 5 seconds in 30 (PEAK USE in sluice report). " +
      "The use in short waves covers 99% of the requests (99% USE), so it can exceed the sustained use and the limit."),
    reportCard(observed, [id, ...usage, recommendation]),
    reportCard(hints, [bucket, ["programs", (h) => h.title], ["observation", (h) => el("span", "name", h.text), "w"]]),
    reportCard(apps, [bucket, ["application", (a) => el("span", "name", appName(a)), "w"], ...usage]),
    reportCard(findings, [
      bucket, ["application", (f) => el("span", "name", appName(f.app)), "w"], ["finding", (f) => el("span", f.pins ? "hot" : "", f.reason)],
      ["clients", (f) => clientShare(f.clients, f.app.clients), "n"], ["cause", (f) => el("div", "", ...(f.examples ?? []).map(example)), "w"], ["remedy", (f) => f.remedy, "w"],
    ]),
    reportCard((r.steps ?? [{ text: r.next }]).map((s, i) => ({ ...s, number: i + 1 })), [["step", (s) => s.number, "n"], ["what to do", step, "w"]]));
};

const loadReport = async () => {
  try {
    drawReport(await (await request(link({}, "report"))).json());
  } catch (e) {
    fill("report", el("p", "bad", "The report could not be loaded: " + e.message));
  }
};
$("report-refresh").onclick = loadReport;
loadReport();
