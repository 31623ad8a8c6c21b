// @ts-check
// The #tables that the nodes keep for clients without a connection.

/** @typedef {{id: string, clients: number, bytes: number, saves: number, restores: number, restore_failures: number, save_failures: Record<string, number>}} SavedTables */

/** @param {number} bytes */
const size = (bytes) => (bytes < 1 << 20 ? Math.ceil(bytes / 1024) + " KiB" : (bytes / (1 << 20)).toFixed(1) + " MiB");

const drawSavedTables = () => {
  const rows = fleetState.buckets.filter((b) => b.saved_tables).map((b) => ({ ...b.saved_tables, id: b.id })).sort((x, y) => byName(x.id, y.id));
  /** @type {[string, (t: SavedTables) => unknown, string][]} */
  const columns = [
    ["bucket", (t) => t.id, "one"], ["clients now", (t) => t.clients, "n"], ["memory now", (t) => size(t.bytes), "n"], ["total saves", (t) => t.saves, "n"],
    ["total restores", (t) => t.restores, "n"], ["total failed restores", (t) => hot(t.restore_failures), "n"],
    ["total failed saves", (t) => Object.entries(t.save_failures).map(([reason, n]) => reason + ": " + n.toLocaleString("en")).join(", ") || 0, "n"],
  ];
  const maySave = fleetState.buckets.some((b) => b.pooling === "transaction" || b.pooling === "mixed");
  $("saved-part")?.toggleAttribute("hidden", rows.length === 0 && !maySave);
  fill("saved", table(rows, columns, "No client's #tables have been saved yet."));
};
