// @ts-check
// The header's verdict on the fleet, and the state of the tenant directory.

/** @param {Directory | undefined} d */
const directoryProblems = (d) => [
  d?.error && "The latest read failed, so the last good mapping applies: " + d.error, d?.save_error && "No copy is saved for the next start: " + d.save_error, d?.warning,
].flatMap((problem) => (problem ? [problem] : []));

/**
 * drawHeader shows one pill per kind of problem, worst first. It shows "ok" only if there is none.
 * @param {string} condition of the node that serves the page
 * @param {{status: string}[]} buckets
 */
const drawHeader = (condition, buckets) => {
  /** @type {[string, string][]} the status that gives the color, and the label */
  const found = condition === "ok" ? [] : [[condition, condition]];
  const nodes = answering(), silent = silentNodes().length, pauses = fleetState.pauses.length;
  if (silent > 0) found.push(["silent", count(silent, "node") + " not answering"]);
  if (nodes.some((s) => directoryProblems(s.directory).length > 0)) found.push(["degraded", "directory problem"]);
  for (const status of new Set(buckets.map((b) => b.status).filter((s) => severity(s) > 0))) {
    found.push([status, count(buckets.filter((b) => b.status === status).length, "bucket") + " " + (status === "waiting" ? "with a queue" : status)]);
  }
  if (pauses > 0) found.push(["paused", count(pauses, "client pause")]);
  if (fleetState.problem_texts.length > 0) found.push(["degraded", count(fleetState.problem_texts.length, "problem")]);
  if (found.length === 0) found.push(rounds.complete ? ["ok", "ok"] : ["waiting", "asking the nodes"]);
  fill("status", ...found.sort(([x], [y]) => severity(y) - severity(x)).map(([status, label]) => pill(status, label)));
};

/**
 * drawDirectory shows each node's copy of the directory. The copies can differ.
 * @param {boolean} isFleet
 */
const drawDirectory = (isFleet) => {
  /** @typedef {{node: string, directory?: Directory}} Copy */
  const copies = answering();
  $("directory-part")?.toggleAttribute("hidden", !copies.some((s) => s.directory));
  fill("directory", table(copies, [
    isFleet && ["node", (/** @type {Copy} */ c) => nodeButton(c.node), "one"],
    ["status", (/** @type {Copy} */ c) => (c.directory ? pill(directoryProblems(c.directory).length > 0 ? "degraded" : "ok") : "not configured"), "one"],
    ["names", (/** @type {Copy} */ c) => c.directory?.entries, "n"],
    ["last read", (/** @type {Copy} */ c) => c.directory && (Date.parse(c.directory.read) > 0 ? new Date(c.directory.read).toLocaleString() : "never"), "one"],
    ["source", (/** @type {Copy} */ c) => el("span", "name", c.directory?.source, ...directoryProblems(c.directory).map((p) => el("span", "name bad", p))), "w"],
  ], ""));
};
