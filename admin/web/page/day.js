// @ts-check
// Draws a bucket's last 24 hours on all nodes: what held its connections, under the limit, and the longest wait.

/**
 * @typedef {object} DayPoint
 * @property {string} time
 * @property {number} open_edits
 * @property {number} pins
 * @property {number} other_holds
 * @property {number} running_requests
 * @property {number} longest_wait_seconds
 * @property {number} limit
 * @property {string} state
 */
/** @typedef {{bucket: string, step_seconds: number, points: DayPoint[], missing_nodes?: {node: string, error: string}[]}} Day */

/** @type {{key: "open_edits" | "pins" | "other_holds" | "running_requests", name: string}[]} from the bottom of the stack */
const dayLayers = [{ key: "open_edits", name: "open edits" }, { key: "pins", name: "pins" }, { key: "other_holds", name: "other holds" }, { key: "running_requests", name: "running requests" }];

const dayBucket = /** @type {HTMLSelectElement} */ ($("day-bucket"));
/** @type {{day: Day | null, failure: string, pointedAt: number | null, requests: number}} pointedAt is from 0 to 1 */
const dayView = { day: null, failure: "", pointedAt: null, requests: 0 };

/** @param {DayPoint} p */
const isMeasured = (p) => p.state === "measured" || p.state === "incomplete";

/** @type {(p: DayPoint, layers?: number) => number} the height of the lowest layers */
const stacked = (p, layers = dayLayers.length) => (isMeasured(p) ? sum(dayLayers.slice(0, layers), (/** @type {typeof dayLayers[0]} */ l) => p[l.key]) : 0);

/** @param {DayPoint} p */
const waitMS = (p) => (isMeasured(p) ? Math.round(p.longest_wait_seconds * 1000) : 0);

/** @type {(at: number | string, day: Day) => string} */
const dayTime = (at, day) => new Date(at).toLocaleTimeString([], { hour: "numeric", minute: "2-digit", second: day.step_seconds * day.points.length < 600 ? "2-digit" : undefined });

/** @type {(points: DayPoint[], value: (p: DayPoint) => number) => DayPoint} */
const highestPoint = (points, value) => points.reduce((best, p) => (value(p) > value(best) ? p : best));

/**
 * dayArea fills each step from 0 to its value. A step is one unit wide, and top is 100 units high.
 * @type {(cls: string, values: number[], top: number) => Element}
 */
const dayArea = (cls, values, top) => svg("path", { class: cls, d: "M0,100" + values.map((v) => "V" + (100 - (100 * v) / top).toFixed(2) + "h1").join("") + "V100Z" });

/**
 * dayPanel returns a plot with its scale. The labels are HTML, because the plot is stretched to the screen.
 * @type {(cls: string, day: Day, shapes: Element[], labels: [number, string][]) => HTMLElement} a label's place is from 0 to 1
 */
const dayPanel = (cls, day, shapes, labels) => {
  const plot = svg("svg", { viewBox: "0 0 " + day.points.length + " 100", preserveAspectRatio: "none", "aria-hidden": true }), at = pointedStep(day);
  plot.append(dayArea("gap", day.points.map((p) => (p.state === "measured" ? 0 : 1)), 1), ...shapes);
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
  const highest = Math.max(...limits, ...day.points.map((p) => Math.ceil(stacked(p))), 1), top = 1.05 * highest;
  const layers = dayLayers.map((l, i) => dayArea(l.key, day.points.map((p) => stacked(p, i + 1)), top)).reverse();
  const line = limits.map((n, i) => (n > 0 ? (limits[i - 1] > 0 ? "V" : "M" + i + ",") + (100 - (100 * n) / top).toFixed(2) + "h1" : "")).join("");
  const scale = [0, Math.round(highest / 2), highest].filter((n) => Math.abs(n - limit) > top / 8);
  return dayPanel("connections", day, [...layers, svg("path", { class: "limit", d: line })], [...new Set([...scale, limit])].map((n) => [n / top, String(n)]));
};

/** @param {Day} day */
const waitsPanel = (day) => {
  const waits = day.points.map(waitMS), top = 1000 * Math.ceil(Math.max(...waits, 1) / 1000);
  const areas = [dayArea("brief", waits, top), dayArea("long", waits.map((ms) => (ms >= noticeableWaitMS ? ms : 0)), top)];
  return dayPanel("waits", day, areas, [[0, "0"], [1, top / 1000 + " s"]]);
};

/** @type {(p: DayPoint) => string} */
const describePoint = (p) => {
  if (!isMeasured(p)) return p.state === "observed" ? "observe mode" : "not measured";
  const parts = dayLayers.filter((l) => l.key !== "other_holds" || p[l.key] > 0).map((l) => l.name + " " + Math.round(10 * p[l.key]) / 10);
  return [...parts, "limit " + p.limit, "longest wait " + time(waitMS(p))].join(", ") + (p.state === "incomplete" ? "; a node's share is missing" : "");
};

/** @param {Day} day */
const dayChart = (day) => {
  const { points } = day, at = pointedStep(day), described = at === null ? highestPoint(points, stacked) : points[at], worst = highestPoint(points, waitMS);
  const start = Date.parse(points[0].time), length = 1000 * day.step_seconds * points.length;
  const key = (/** @type {string} */ cls, /** @type {string} */ name) => el("li", "", el("i", cls), name);
  return [
    el("ul", "legend", ...dayLayers.filter((l) => l.key !== "other_holds" || points.some((p) => p.other_holds > 0)).map((l) => key(l.key, l.name)), key("limit", "limit"),
      points.some((p) => p.state !== "measured") && key("gap", "not fully measured, or in observe mode")),
    connectionsPanel(day),
    el("div", "caption soft", "longest wait: ", el("b", waitMS(worst) >= noticeableWaitMS ? "hot" : "", time(waitMS(worst))), waitMS(worst) > 0 && " at " + dayTime(worst.time, day)),
    waitsPanel(day),
    el("div", "axis soft", ...[0, 1, 2, 3, 4].map((i) => el("span", "", dayTime(start + (i * length) / 4, day)))),
    el("p", "readout", el("b", "", (at === null ? "Busiest, at " : "At ") + dayTime(described.time, day) + ": "), describePoint(described)),
  ];
};

const drawDay = () => {
  const { day, failure } = dayView, missing = day?.missing_nodes ?? [];
  const empty = day?.points.some((p) => p.state === "observed") ? "Only observe mode so far, which is not drawn." : "Nothing has been measured yet.";
  fill("day", failure && el("p", "bad", "The history could not be loaded: " + failure),
    missing.length > 0 && el("p", "bad", noAnswer(missing.map((m) => [m.node, m.error])) + " The figures lack those connections."),
    ...(day?.points.some(isMeasured) ? dayChart(day) : [!failure && el("div", "none", day ? empty : "Loading…")]));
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
