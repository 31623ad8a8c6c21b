// @ts-check
// Who holds each bucket's connections on all nodes, as in SHOW HOLDERS.

/**
 * @typedef {object} HolderList
 * @property {string} bucket
 * @property {number} in_use
 * @property {number} limit
 * @property {number} waiting
 * @property {boolean} full
 * @property {{reason: string, connections: number}[]} [totals]
 * @property {Row[]} [connections]
 * @property {number} [left_out]
 */

const holdersBucket = /** @type {HTMLSelectElement} */ ($("holders-bucket"));
const listedBuckets = 3; // the most that /debug/status accepts
const briefHolderRows = 5;
const reservedReason = "reserved for inspection";
const unusedReasons = new Set(["idle in the pool", reservedReason, "being opened", "being reset or checked", "being closed"]);

/** filteredHolderLists returns the lists of the buckets that pass the bucket filter, full ones first. */
const filteredHolderLists = () => {
  const passing = new Set(filteredBuckets().map((/** @type {Row} */ b) => b.bucket));
  return fleetState.holder_lists.filter((l) => passing.has(l.bucket));
};

/**
 * holdersQuery returns the parameters that ask /debug/status for the lists that the viewer wants.
 * @returns {string[][]}
 */
const holdersQuery = () => {
  if (holdersBucket.value) return [["bucket", holdersBucket.value], ["all", "1"]];
  if (!bucketFilter()) return [];
  return filteredHolderLists().filter((l) => l.in_use > 0).slice(0, listedBuckets).map((l) => ["bucket", l.bucket]);
};

/**
 * listHolders restricts the holders and the day to one bucket.
 * @param {string} bucket
 */
const listHolders = (bucket) => {
  holdersBucket.value = bucket;
  holdersBucket.dispatchEvent(new Event("change"));
  holdersBucket.focus({ preventScroll: true });
  $("holders-part")?.scrollIntoView();
};

holdersBucket.addEventListener("change", () => {
  if (holdersBucket.value) chooseDay(holdersBucket.value);
  drawHolders();
  pollNodes(drawSoon);
});

/**
 * listedInUse prefers the count of a whole list's own rows, which were read a moment after the bucket's figures.
 * @param {HolderList} l
 */
const listedInUse = (l) => (l.totals && fleetState.partial_nodes.length === 0
  ? sum(l.totals, (/** @type {Row} */ r) => !unusedReasons.has(r.reason) && r.connections) : l.in_use);

/** @param {HolderList} l */
const describeUse = (l) => {
  const reserved = l.totals?.find((r) => r.reason === reservedReason);
  return listedInUse(l) + " of " + l.limit + " in use" + (reserved ? ", " + reserved.connections + " reserved" : "") + (l.waiting > 0 ? ", " + l.waiting + " waiting" : "");
};

/** @param {Row} c */
const holderReason = (c) => el("span", "name", c.reason, c.reason === "session pooling" && c.in_transaction && el("span", "soft", ", in a transaction"),
  c.why_not_saved && el("span", "name soft", "not saved: " + c.why_not_saved), c.phase === "busy" && c.statement && el("span", "name soft", code(c.statement.slice(0, 120))));

/** @param {Row[]} rows */
const holderTable = (rows) => table(rows, [
  ["held for", (/** @type {Row} */ c) => c.in_use && time(c.held_ms), "n"],
  ["idle for", (/** @type {Row} */ c) => c.idle_ms >= 1000 && time(c.idle_ms), "n"],
  ["computer", (/** @type {Row} */ c) => c.host && el("bdi", "wrap", c.host)],
  ["who", (/** @type {Row} */ c) => (c.address || !c.in_use) && who({ ...c, host: "", address: "" }), "w"],
  ["reason", holderReason, "w"],
  bucketView.fleet && ["node", (/** @type {Row} */ c) => c.node, "one"],
  ["SPID", (/** @type {Row} */ c) => c.spid > 0 && String(c.spid), "n"], ["client", clientLink, "n"], killColumn,
], "No connection is in use.", /** @type {any} */ ({ key: (/** @type {Row} */ c) => c.in_use && clientKey(c) + " " + c.spid }));

/** @type {(l: HolderList, shown: number) => HTMLElement | false} */
const omittedHolders = (l, shown) => {
  const omitted = (l.left_out ?? 0) + (l.connections?.length ?? 0) - shown;
  if (!holdersBucket.value) return moreRows(omitted, "connection", () => listHolders(l.bucket));
  return omitted > 0 && el("div", "more soft", count(omitted, "more connection") + " not shown. Run ", el("code", "", "SHOW HOLDERS " + quoted(l.bucket) + " LIMIT 10000"), ".");
};

/**
 * holderCard draws one list. Only a chosen bucket, or on a wide screen the first if it is full, shows all the rows that the page has.
 * @type {(l: HolderList, place: number) => HTMLElement}
 */
const holderCard = (l, place) => {
  const rows = (l.connections ?? []).slice(0, holdersBucket.value || (l.full && place === 0 && innerWidth > 640) ? Infinity : briefHolderRows);
  return withAttributes(el("section", "card holders",
    el("h3", "", l.bucket, " ", l.full && pill(l.waiting > 0 ? "waiting" : "plain", "full"), el("small", "", describeUse(l))),
    el("ul", "totals", ...(l.totals ?? []).map((r) => el("li", "", el("b", "", r.connections), " " + r.reason))),
    el("div", "scroll", l.totals || l.in_use === 0 ? holderTable(rows) : el("div", "none", "Loading…")), omittedHolders(l, rows.length),
  ), { "data-key": l.bucket });
};

/** @param {HolderList[]} others */
const omittedBuckets = (others) => {
  const full = others.filter((l) => l.full).length, offered = 12;
  return others.length > 0 && el("div", "more soft",
    "Not shown: " + count(sum(others, (/** @type {HolderList} */ l) => l.in_use), "connection") + " in use in " + count(others.length, "other bucket") + (full > 0 ? " (" + full + " full): " : ": "),
    ...others.slice(0, offered).flatMap((l, i) => [i > 0 && ", ", button("link", l.bucket, { title: describeUse(l) }, () => listHolders(l.bucket))]),
    others.length > offered && ", and " + (others.length - offered) + " more in the menu above.");
};

/**
 * drawBucketMenu offers all buckets by name, and keeps the chosen one even if it was removed.
 * @param {HTMLSelectElement} menu
 * @param {string} [unchosen] the label of a first entry without a bucket
 */
const drawBucketMenu = (menu, unchosen) => {
  const ids = [...new Set([...fleetState.holder_lists.map((l) => l.bucket), menu.value])].filter(Boolean).sort(byName);
  fill(menu.id, ...(unchosen ? ["", ...ids] : ids).map((id) => withAttributes(el("option", "", id || unchosen), { value: id, "data-key": "bucket " + id })));
};

const whyNoHolders = () => {
  if (!bucketFilter()) return "No connection is in use.";
  return filteredBuckets().length === 0 ? "No bucket matches the filter." : "No connection is in use in the filtered buckets.";
};

const drawHolders = () => {
  const chosen = holdersBucket.value, missing = [...new Set(silentNodes().map(([node]) => node))];
  const partial = fleetState.partial_nodes.filter((node) => !missing.includes(node));
  const wanted = chosen ? fleetState.holder_lists.filter((l) => l.bucket === chosen) : filteredHolderLists().filter((l) => l.in_use > 0 || l.totals);
  const shown = wanted.filter((l) => chosen || l.totals);
  drawBucketMenu(holdersBucket, "fullest buckets");
  fill("holders-note", chosen ? "held longest first" : (bucketFilter() ? "in the filtered buckets, " : "") + "full buckets first");
  fill("holding", missing.length > 0 && el("p", "bad", "These lists lack " + missing.join(", ") + ": no answer."),
    partial.length > 0 && el("p", "soft", "These lists may lack connections of " + partial.join(", ") + ". SHOW HOLDERS in the console has them all."),
    ...shown.map(holderCard), wanted.length === 0 && el("div", "card none", whyNoHolders()), omittedBuckets(wanted.filter((l) => !shown.includes(l))));
};

