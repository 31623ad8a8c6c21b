// @ts-check
// Draws a bucket's last 24 hours on all nodes: what held its connections, under the limit, and the longest wait.

/** @typedef {"session_pooling" | "pinned" | "idle_in_transaction" | "held_for_next_request" | "running" | "own"} LayerKey */
/**
 * @typedef {object} DayPoint
 * @property {string} time
 * @property {Record<LayerKey, number>} [in_use]
 * @property {number} [mean_in_use]
 * @property {boolean} [estimated]
 * @property {number} longest_wait_seconds
 * @property {number} limit
 * @property {string} state
 */
/**
 * @typedef {object} Day
 * @property {string} bucket
 * @property {number} step_seconds
 * @property {DayPoint[]} points
 * @property {boolean} [upgrading]
 * @property {string[] | null} nodes
 * @property {{node: string, error: string}[]} [missing_nodes]
 * @property {{node: string, at: string, reset?: boolean}[]} [starts]
 */

/**
 * The layers from the bottom of the stack. Their names are those in the list of holders.
 * @type {{key: LayerKey, name: string, meaning: string}[]}
 */
const dayLayers = [
  { key: "session_pooling", name: "session pooling", meaning: "a client keeps it until it disconnects, busy or idle" },
  { key: "pinned", name: "pinned", meaning: "a client has state on it, such as a #table or a cursor" },
  { key: "idle_in_transaction", name: "idle in a transaction", meaning: "such as an open edit" },
  { key: "held_for_next_request", name: "held for the next request", meaning: "which may read a value such as @@IDENTITY" },
  { key: "running", name: "running a request", meaning: "including logins" },
  { key: "own", name: "reserved or used by Sluice", meaning: "for inspection, or being opened or reset" },
];

const dayBucket = /** @type {HTMLSelectElement} */ ($("day-bucket"));
/** @type {{day: Day | null, failure: string, pointedAt: number | null, requests: number}} pointedAt is from 0 to 1 */
const dayView = { day: null, failure: "", pointedAt: null, requests: 0 };

/** @param {DayPoint} p */
const isMeasured = (p) => p.in_use !== undefined;

/** @param {DayPoint} p */
const isComplete = (p) => isMeasured(p) && p.state !== "incomplete";

/** @type {(p: DayPoint, layers?: number) => number} the height of the lowest layers */
const stacked = (p, layers = dayLayers.length) => sum(dayLayers.slice(0, layers), (/** @type {typeof dayLayers[0]} */ l) => p.in_use?.[l.key]);

/** @param {DayPoint} p */
const waitMS = (p) => (isMeasured(p) ? Math.round(p.longest_wait_seconds * 1000) : 0);

/**
 * dayTime includes the date unless the whole chart is of today.
 * @type {(at: number | string, day: Day) => string}
 */
const dayTime = (at, day) => new Date(at).toLocaleString([], {
  ...(new Date(day.points[0].time).toDateString() !== new Date().toDateString() && { month: "short", day: "numeric" }),
  hour: "numeric", minute: "2-digit", second: day.step_seconds * day.points.length < 600 ? "2-digit" : undefined,
});

/** @type {(points: DayPoint[], value: (p: DayPoint) => number) => DayPoint} the latest of the highest points */
const highestPoint = (points, value) => points.filter(isMeasured).reduce((best, p) => (value(p) >= value(best) ? p : best));

/**
 * dayArea fills each step from 0 to its value. A step is one unit wide, and top is 100 units high.
 * @type {(cls: string, values: number[], top: number) => Element}
 */
const dayArea = (cls, values, top) => svg("path", { class: cls, d: "M0,100" + values.map((v) => "V" + (100 - (100 * v) / top).toFixed(2) + "h1").join("") + "V100Z" });

/**
 * dayLine is like dayArea, but draws only the upper edge, and skips the steps whose value is null.
 * @type {(cls: string, values: (number | null)[], top: number) => Element}
 */
const dayLine = (cls, values, top) => svg("path", {
  class: cls, d: values.map((v, i) => (v === null ? "" : ((values[i - 1] ?? null) === null ? "M" + i + "," : "V") + (100 - (100 * v) / top).toFixed(2) + "h1")).join(""),
});

/**
 * dayPanel returns a plot with its scale. The labels are HTML, because the plot is stretched to the screen.
 * @type {(cls: string, day: Day, shapes: Element[], labels: [number, string][]) => HTMLElement} a label's place is from 0 to 1
 */
const dayPanel = (cls, day, shapes, labels) => {
  const plot = svg("svg", { viewBox: "0 0 " + day.points.length + " 100", preserveAspectRatio: "none", "aria-hidden": true }), at = pointedStep(day);
  plot.append(dayArea("gap", day.points.map((p) => (isComplete(p) ? 0 : 1)), 1), ...shapes);
  if (at !== null) plot.append(svg("path", { class: "cursor", d: "M" + (at + 0.5) + ",0V100" }));
  return el("div", "panel " + cls, plot, ...labels.map(([place, label]) => {
    const e = el("span", "", label);
    e.style.bottom = 100 * place + "%";
    return e;
  }));
};

/** @param {Day} day */
const pointedStep = (day) => (dayView.pointedAt === null ? null : Math.min(Math.floor(dayView.pointedAt * day.points.length), day.points.length - 1));

/** @param {Day} day */
const connectionsPanel = (day) => {
  const limits = day.points.map((p) => p.limit), limit = limits.filter(Boolean).at(-1) ?? 0;
  const highest = Math.max(...limits, ...day.points.map((p) => stacked(p)), 1), top = 1.05 * highest;
  const layers = dayLayers.map((l, i) => dayArea(l.key, day.points.map((p) => stacked(p, i + 1)), top)).reverse();
  const lines = [dayLine("mean", day.points.map((p) => (isMeasured(p) ? p.mean_in_use ?? 0 : null)), top), dayLine("limit", limits.map((n) => n || null), top)];
  const scale = [0, Math.round(highest / 2), highest].filter((n) => Math.abs(n - limit) > top / 8);
  return dayPanel("connections", day, [...layers, ...lines], [...new Set([...scale, limit])].map((n) => [n / top, String(n)]));
};

/** @param {Day} day */
const waitsPanel = (day) => {
  const waits = day.points.map(waitMS), top = Math.max(...waits, noticeableWaitMS);
  const areas = [dayArea("brief", waits, top), dayArea("long", waits.map((ms) => (ms >= noticeableWaitMS ? ms : 0)), top)];
  return dayPanel("waits", day, areas, [[0, "0"], [1, Number((top / 1000).toFixed(top < 10000 ? 1 : 0)) + " s"]]);
};

/** @type {(p: DayPoint) => string} */
const describePoint = (p) => {
  if (!isMeasured(p)) return p.state === "observed" ? "observe mode, not measured" : "not measured";
  const parts = dayLayers.filter((l) => p.in_use?.[l.key]).map((l) => p.in_use?.[l.key] + " " + l.name).join(", ");
  return stacked(p) + " of " + count(p.limit, "connection") + (parts && " (" + parts + ")") + ", average " + (p.mean_in_use ?? 0) + ", longest wait " + time(waitMS(p)) +
    (p.state === "incomplete" ? "; a node's share is missing" : "") + (p.estimated ? "; estimated" : "");
};

/** @param {Day} day */
const dayLegend = ({ points }) => {
  /** @type {(cls: string, name: string, meaning: string) => HTMLElement} */
  const key = (cls, name, meaning) => el("li", "", el("i", cls), name, el("span", "soft", ": " + meaning));
  return el("ul", "legend", ...dayLayers.filter((l) => points.some((p) => p.in_use?.[l.key])).map((l) => key(l.key, l.name, l.meaning)),
    key("mean", "average", "far below the top if the use comes in short waves"), key("limit", "limit", "max_connections"), !points.every(isComplete) && key("gap", "not fully measured", "a node has no record of this time"));
};

/**
 * describeStarts says which earlier use the chart lacks, because of a reset or because of a start.
 * @type {(day: Day, isReset: boolean, cause: string) => string | false}
 */
const describeStarts = (day, isReset, cause) => {
  /** @type {Map<string, Set<string>>} */
  const nodesByTime = new Map();
  for (const s of (day.starts ?? []).filter((x) => Boolean(x.reset) === isReset).sort((x, y) => Date.parse(x.at) - Date.parse(y.at))) {
    const at = dayTime(s.at, day);
    nodesByTime.set(at, (nodesByTime.get(at) ?? new Set()).add(s.node));
  }
  return nodesByTime.size > 0 && "No history " + [...nodesByTime].map(([at, nodes]) => "of " + [...nodes].join(", ") + " before " + at).join("; ") + ", when " + cause;
};

/** @param {Day} day */
const dayNotes = (day) => [
  describeStarts(day, false, "the node started or the bucket was added. A restart discards a node's history, but an upgrade keeps it."),
  describeStarts(day, true, "sluice report --reset discarded it."),
  (day.nodes?.length ?? 0) > 1 && "The nodes' peaks within each 10 seconds are added, so brief use can be drawn too high.",
  day.upgrading && "The last 15 seconds may lack the clients that have stayed in a previous process after an upgrade.",
  day.points.some((p) => p.estimated) && "Some figures are estimated, because a node had an earlier version or missed its samples.",
].map((note) => note && el("p", "note soft", note));

/** @param {Day} day */
const dayChart = (day) => {
  const { points } = day, at = pointedStep(day), described = at === null ? highestPoint(points, stacked) : points[at], worst = highestPoint(points, waitMS);
  const start = Date.parse(points[0].time), length = 1000 * day.step_seconds * points.length;
  return [
    el("div", "caption soft", "connections at the busiest moment of each " + (day.step_seconds % 60 === 0 ? count(day.step_seconds / 60, "minute") : count(day.step_seconds, "second"))),
    connectionsPanel(day),
    el("div", "caption soft", "longest wait: ", el("b", waitMS(worst) >= noticeableWaitMS ? "hot" : "", time(waitMS(worst))), waitMS(worst) > 0 && " at " + dayTime(worst.time, day)),
    waitsPanel(day),
    el("div", "axis soft", ...[0, 1, 2, 3, 4].map((i) => el("span", "", dayTime(start + (i * length) / 4, day)))),
    el("p", "readout", el("b", "", (at === null ? "Busiest, at " : "At ") + dayTime(described.time, day) + ": "), describePoint(described)),
    dayLegend(day), ...dayNotes(day),
  ];
};

const drawDay = () => {
  const { day, failure } = dayView, missing = day?.missing_nodes ?? [];
  fill("day", failure && el("p", "bad", "The history could not be loaded: " + failure),
    missing.length > 0 && el("p", "bad", noAnswer(missing.map((m) => [m.node, m.error])) + " The figures lack those connections."),
    ...(day?.points.some(isMeasured) ? dayChart(day) : [!failure && el("div", "none", day ? "Nothing has been measured yet." : "Loading…")]));
};

const loadDay = async () => {
  if (!dayBucket.value) return;
  const mine = ++dayView.requests;
  const result = await request(link({ bucket: dayBucket.value }, "history"), {}).then((response) => response.json())
    .then((day) => ({ day, failure: "" }), (e) => ({ failure: messageOf(e) }));
  if (mine !== dayView.requests) return;
  Object.assign(dayView, result);
  drawDay();
};

/** @param {string} bucket */
const showDayOf = (bucket) => {
  dayBucket.value = bucket;
  Object.assign(dayView, { day: null, failure: "" });
  drawDay();
  loadDay();
};

let dayIsChosen = false;

/** @param {string} bucket */
const chooseDay = (bucket) => {
  dayIsChosen = true;
  showDayOf(bucket);
};
dayBucket.addEventListener("change", () => chooseDay(dayBucket.value));

/** drawDayMenu starts with the fullest bucket. Until the viewer chooses, only a queue in another bucket changes that. */
const drawDayMenu = () => {
  const isFirst = dayBucket.options.length === 0, lists = fleetState.holder_lists, queues = lists.filter((l) => l.full && l.waiting > 0);
  drawBucketMenu(dayBucket);
  if (isFirst && lists.length > 0) showDayOf(lists[0].bucket);
  else if (!dayIsChosen && queues.length > 0 && !queues.some((l) => l.bucket === dayBucket.value)) showDayOf(queues[0].bucket);
};

/** @param {PointerEvent} e */
const pointAtDay = (e) => {
  const plot = document.querySelector("#day svg")?.getBoundingClientRect(), place = plot ? (e.clientX - plot.left) / plot.width : -1;
  const hasLeft = e.type === "pointerleave" && e.pointerType === "mouse"; // a finger leaves after every tap
  dayView.pointedAt = hasLeft || place < 0 || place > 1 ? null : place;
  drawDay();
};
for (const type of /** @type {const} */ (["pointerdown", "pointermove", "pointerleave"])) $("day")?.addEventListener(type, pointAtDay);
