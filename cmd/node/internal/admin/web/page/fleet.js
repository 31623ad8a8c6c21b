// @ts-check
// Collects the summaries of all nodes, and merges their lists.

/** @typedef {Record<string, any>} Row A row of a SHOW command. */
/**
 * @typedef {object} Directory
 * @property {string} source
 * @property {number} entries
 * @property {string} read
 * @property {string} [error]
 * @property {string} [save_error]
 * @property {string} [warning]
 */
/** @typedef {"buckets" | "pauses" | "waiters" | "backends" | "pins" | "held_for" | "statements"} ListName */
/** @typedef {{status?: string, clients: number, pooling?: string, directory?: Directory} & Partial<Record<ListName, Row[]>>} Summary */
/**
 * A line of /debug/fleet.
 * @template Data
 * @typedef {{node: string, process: string, data?: Data, error?: string, older_version?: boolean}} Answer
 */

/**
 * askNodes calls receive with each node's answer as it arrives.
 * @template Data
 * @param {Record<string, string>} query
 * @param {(answer: Answer<Data>) => void} receive
 */
const askNodes = async (query, receive) => {
  const response = await request(link(query, "fleet"), {});
  if (!response.body) throw new Error("empty response");
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) receive(JSON.parse(line));
  }
};

/**
 * The latest answer of each process, with the round that asked for it. Rounds overlap while a node is silent.
 * @type {Map<string, Answer<Summary> & {round: number}>}
 */
const summaries = new Map();
const rounds = { started: 0, running: 0, complete: false, failure: "" };
const maxRunningRounds = 3; // a browser opens only six connections to a host

/**
 * pollOlderNodes gets what a node without /debug/fleet can report.
 * @param {Answer<Summary>[]} older
 * @returns {Promise<Answer<Summary>[]>}
 */
const pollOlderNodes = async (older) => {
  /** @type {{rows: Row[]}[]} */
  const [buckets, lists] = await Promise.all([command("FLEET SHOW BUCKETS"), command("FLEET SHOW LISTS")]);
  return older.map((a) => {
    const clients = lists.rows.find((r) => r.node === a.node && r.list === "clients");
    return clients ? { ...a, data: { clients: clients.items, buckets: buckets.rows.filter((r) => r.node === a.node) } } : a;
  });
};

/**
 * pollNodes asks all nodes once.
 * @param {() => void} changed
 */
const pollNodes = async (changed) => {
  if (rounds.running >= maxRunningRounds) return;
  const round = ++rounds.started;
  /** @param {Answer<Summary>} a */
  const keep = (a) => {
    if (round < (summaries.get(a.process)?.round ?? 0)) return;
    summaries.set(a.process, { ...a, round });
    changed();
  };
  rounds.running++;
  try {
    /** @type {Answer<Summary>[]} */
    const older = [];
    await askNodes({}, (/** @type {Answer<Summary>} */ a) => (a.older_version ? older.push(a) : keep(a)));
    if (older.length > 0) (await pollOlderNodes(older).catch(() => older)).forEach(keep);
    for (const [process, a] of summaries) if (a.round < round) summaries.delete(process); // it has left
    Object.assign(rounds, { complete: true, failure: "" });
  } catch (e) {
    rounds.failure = messageOf(e);
  }
  rounds.running--;
  changed();
};

/** @param {unknown} error */
const messageOf = (error) => (error instanceof Error ? error.message : String(error));

/** answering returns the nodes that answered, by name. */
const answering = () => [...summaries.values()].flatMap(({ node, process, data, older_version: older }) => (data ? [{ ...data, node, process, older }] : []))
  .sort((x, y) => byName(x.node, y.node));

/**
 * silentNodes returns the other nodes, each with the reason.
 * @returns {[string, string][]}
 */
const silentNodes = () => [...summaries.values()].filter((a) => !a.data).map((a) => [a.node, a.error ?? ""]);

/**
 * rowsOf returns the rows of one list from all nodes.
 * @param {ListName} list
 * @returns {Row[]}
 */
const rowsOf = (list) => answering().flatMap((s) => (s[list] ?? []).map((row) => ({ ...row, node: s.node, process: s.process })));

const listRows = 12;
const nodeFilter = /** @type {HTMLSelectElement} */ ($("node-filter"));
/** @param {string} node */
const isChosen = (node) => nodeFilter.value === "" || nodeFilter.value === node;

/**
 * topRows returns the rows of the chosen nodes that have the highest values in a column. Each node
 * sends at least as many, so these are the highest of the fleet.
 * @param {ListName} list
 * @param {string} column
 */
const topRows = (list, column, limit = listRows) => rowsOf(list).filter((row) => isChosen(row.node)).sort((x, y) => y[column] - x[column]).slice(0, limit);

/** topStatements ranks by connection time, because each node's percentages have another base. */
const topStatements = () => rowsOf("statements").filter((row) => isChosen(row.node))
  .sort((x, y) => y.served_ms + y.kept_idle_ms - x.served_ms - x.kept_idle_ms).slice(0, listRows);

/**
 * nodeButton restricts the lists to a node.
 * @param {string} node
 */
const nodeButton = (node) => button("link", node, { title: "Show only the clients and statements of " + node }, () => {
  nodeFilter.value = node;
  nodeFilter.dispatchEvent(new Event("change"));
  nodeFilter.focus({ preventScroll: true });
  $("lists")?.scrollIntoView();
});

/**
 * drawNodeFilter offers the nodes, and keeps the chosen one even if it has left.
 * @param {string[]} nodes
 */
const drawNodeFilter = (nodes) => fill("node-filter", ...[...new Set(["", ...nodes, nodeFilter.value])].map((node) =>
  withAttributes(el("option", "", node || "all nodes"), { value: node, "data-key": "node " + node })));

/**
 * missingNodes names the chosen nodes whose rows are not in the lists.
 * @returns {string[]}
 */
const missingNodes = () => [...new Set([...silentNodes().map(([node]) => node), ...answering().filter((s) => s.older).map((s) => s.node)])].filter(isChosen);
