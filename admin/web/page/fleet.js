// @ts-check
// Polls the fleet's summary, and selects rows from the nodes' lists.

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
 * @typedef {{node: string, process: string, data?: Data, error?: string}} Answer
 */

/**
 * readLines calls receive with each line of JSON as it arrives.
 * @template Line
 * @param {string} address
 * @param {(line: Line) => void} receive
 */
const readLines = async (address, receive) => {
  const response = await request(address, {});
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
 * The latest line of /debug/status.
 * @type {{complete: boolean, clients: number, waiting: number, problem_texts: string[], advice_texts: string[], answers: Answer<Summary>[]} & Record<"nodes" | "buckets" | "pauses" | "holders" | "errors", Row[]>}
 */
let fleetState = { complete: false, clients: 0, waiting: 0, problem_texts: [], advice_texts: [], answers: [], nodes: [], buckets: [], pauses: [], holders: [], errors: [] };
const rounds = { running: 0, complete: false, failure: "" };
const maxRunningRounds = 3; // a browser opens only six connections to a host

/**
 * pollNodes asks all nodes once.
 * @param {() => void} changed
 */
const pollNodes = async (changed) => {
  if (rounds.running >= maxRunningRounds) return;
  rounds.running++;
  try {
    await readLines(link({}, "status"), (/** @type {typeof fleetState} */ line) => {
      fleetState = line;
      Object.assign(rounds, { complete: rounds.complete || line.complete, failure: "" });
      changed();
    });
  } catch (e) {
    rounds.failure = messageOf(e);
  }
  rounds.running--;
  changed();
};

/** @param {unknown} error */
const messageOf = (error) => (error instanceof Error ? error.message : String(error));

/** answering returns the nodes that answered, by name. */
const answering = () => fleetState.answers.flatMap(({ node, process, data }) => (data ? [{ ...data, node, process }] : []))
  .sort((x, y) => byName(x.node, y.node));

/**
 * silentNodes returns the other nodes, each with the reason.
 * @returns {[string, string][]}
 */
const silentNodes = () => fleetState.answers.filter((a) => !a.data).map((a) => [a.node, a.error ?? ""]);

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
const missingNodes = () => [...new Set(silentNodes().map(([node]) => node))].filter(isChosen);
