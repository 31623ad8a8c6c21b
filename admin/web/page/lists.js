// @ts-check
// Shortened lists, and the dialog that shows the rest of one or the details of a client.

const listDialog = /** @type {HTMLDialogElement} */ ($("list"));
const wholeListRows = 1000; // for each node
let listsShown = 0;

/**
 * showList runs a SHOW command, and draws its rows in a dialog.
 * @param {string} title
 * @param {string} statement
 * @param {(rows: Row[]) => Node} draw
 */
const showList = async (title, statement, draw) => {
  const shown = ++listsShown;
  fill("list-title", title);
  fill("list-note", el("p", "soft", "Loading…"));
  fill("list-rows");
  if (!listDialog.open) listDialog.showModal();
  try {
    const { rows, message } = await command(statement, {});
    if (shown !== listsShown) return;
    fill("list-note", el("p", "soft", el("code", "", statement), " at " + new Date().toLocaleTimeString() + ". ", message));
    fill("list-rows", draw(rows));
  } catch (e) {
    if (shown === listsShown) fill("list-note", el("p", "bad", messageOf(e)));
  }
};
$("list-close")?.addEventListener("click", () => listDialog.close());

/** @param {Row} c */
const showClient = (c) => showList("Client " + c.client + " on " + nodeOf(c), "FLEET SHOW CLIENT " + c.client + " " + where({ node: nodeOf(c) }), (rows) =>
  el("dl", "", ...rows.flatMap((r) => [el("dt", "soft", r.what), el("dd", "", el("bdi", "", r.value))])));

/**
 * moreRows says how many rows a list omits, and offers them.
 * @param {number} omitted
 * @param {string} noun
 * @param {() => void} show
 * @returns {HTMLElement | false}
 */
const moreRows = (omitted, noun, show) => omitted > 0 && el("div", "more soft", count(omitted, "more " + noun) + " not shown. ", button("link", "Show all", {}, show));

/**
 * @typedef {object} ShortList
 * @property {ListName} list the key in a node's summary
 * @property {string} show the argument of the SHOW command with the same rows
 * @property {string} title
 * @property {string} noun
 * @property {(row: Row) => number} rank higher values come first
 * @property {(rows: Row[]) => Node} draw
 * @property {number} [rows]
 */

/**
 * drawShortList draws the chosen nodes' highest rows. Each node sends at least as many, so they are the highest of the fleet.
 * @param {string} id
 * @param {ShortList} list
 */
const drawShortList = (id, { list, show, title, noun, rank, draw, rows = listRows }) => {
  const ranked = (/** @type {Row[]} */ all) => all.sort((x, y) => rank(y) - rank(x));
  const received = ranked(rowsOf(list).filter((row) => isChosen(row.node)));
  const unsent = sum(answering(), (/** @type {Summary & {node: string}} */ s) => isChosen(s.node) && s.left_out?.[list]);
  const statement = ["FLEET SHOW", show, nodeFilter.value && where({ node: nodeFilter.value }), "LIMIT", wholeListRows].filter(Boolean).join(" ");
  fill(id, draw(received.slice(0, rows)), moreRows(Math.max(received.length - rows, 0) + unsent, noun, () => showList(title, statement, (all) => draw(ranked(all)))));
};

/** @type {Set<string>} */
const unfolded = new Set();

/**
 * drawFolded draws the first entries of a list that the page has in full, and all of them on request.
 * @template Entry
 * @param {string} id
 * @param {Entry[]} entries
 * @param {number} limit
 * @param {string} noun
 * @param {(entries: Entry[]) => Node[]} draw
 */
const drawFolded = (id, entries, limit, noun, draw) => {
  const shown = unfolded.has(id) ? entries : entries.slice(0, limit);
  fill(id, ...draw(shown), moreRows(entries.length - shown.length, noun, () => {
    unfolded.add(id);
    drawFolded(id, entries, limit, noun, draw);
  }));
};
