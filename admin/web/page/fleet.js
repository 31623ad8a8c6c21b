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
/** @typedef {"buckets" | "pauses" | "waiters" | "pins" | "held_for" | "statements"} ListName */
/** @typedef {{status?: string, clients: number, pooling?: string, directory?: Directory, left_out?: Record<string, number>} & Partial<Record<ListName, Row[]>>} Summary */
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
 * @type {{complete: boolean, clients: number, waiting: number, problem_texts: string[], advice_texts: string[], answers: Answer<Summary>[], holder_lists: HolderList[], partial_nodes: string[]} & Record<"nodes" | "buckets" | "pauses" | "holders" | "errors", Row[]>}
 */
let fleetState = { complete: false, clients: 0, waiting: 0, problem_texts: [], advice_texts: [], answers: [], holder_lists: [], partial_nodes: [], nodes: [], buckets: [], pauses: [], holders: [], errors: [] };
const rounds = { running: 0, started: 0, shown: 0, complete: false };
const maxRunningRounds = 3; // a browser opens only six connections to a host

/**
 * pollNodes asks all nodes once.
 * @param {() => void} changed
 */
const pollNodes = async (changed) => {
  if (loginRejected || rounds.running >= maxRunningRounds) return;
  const mine = ++rounds.started;
  rounds.running++;
  try {
    await readLines(link(holdersQuery(), "status"), (/** @type {typeof fleetState} */ line) => {
      rounds.complete ||= line.complete;
      if (mine < rounds.shown) return; // a later round may have asked for other buckets
      fleetState = line;
      rounds.shown = mine;
      noteAnswer("status");
      changed();
    });
  } catch (e) {
    if (mine >= rounds.shown) noteFailure("status", e);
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
