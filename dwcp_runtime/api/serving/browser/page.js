/* The web UI for the `/v1` API. API data is only ever inserted as text, never parsed as HTML.

   `poll` fetches the resources of the current view into `resources` and passes them to `RENDERERS`. `tick` runs
   every second to advance the ages and to mark stale data. */

const POLL_INTERVAL_MS = 5_000;
const STALE_AFTER_MS = 15_000;
const REQUEST_TIMEOUT_MS = 15_000;

/** The API resources that each `main` element shows. */
const VIEWS = {
  vms: ["region", "vms"],
  vm: ["region", "vm"],
  way: ["region", "replications", "schedules"],
};

/** By name: the response `data`, its `path` and `requestedAt` time, and the `error` if the last poll failed. */
let resources = {};
let role, until; // of the token
let clockOffsetMs = 0; // how far the region's clock is ahead of the browser's
let pollId = 0;
let timer;

const $ = (id) => document.getElementById(id);
const all = (selector) => document.querySelectorAll(selector);
const token = () => sessionStorage.getItem("token");
/** True if a single sign-on proxy may identify the user. */
const ssoEnabled = "signsOn" in document.documentElement.dataset;
const hashParams = () => new URLSearchParams(location.hash.slice(1));
const view = () => Object.keys(VIEWS).find((each) => hashParams().has(each)) ?? "vms";
const vmPath = (name) => `v1/vms/${encodeURIComponent(name)}`;

/* API requests */

/** Fetch JSON from the API. On failure, throw an Error with a message for the user. */
async function fetchJson(path) {
  const headers = { Accept: "application/json", ...(token() && { Authorization: `Bearer ${token()}` }) };
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const response = await fetch(path, { headers, signal, cache: "no-store" }).catch(() => null);
  if (!response) throw new Error("The API is unreachable.");
  // A gateway's error page may not be JSON.
  const data = await response.json().catch(() => null);
  if (response.ok && !data) throw new Error("The API's response is incomplete or not JSON.");
  if (!response.ok) {
    const error = data?.error ?? `the request failed with HTTP ${response.status}`;
    const message = sentence(error) + (data?.allowed ? ` Allowed: ${data.allowed}.` : "");
    if (response.status === 401) signOut(message);
    throw new Error(message);
  }
  role = response.headers.get("Novacron-Role");
  until = response.headers.get("Novacron-Token-Until");
  // The VM list has 500 entries per page.
  if (data.next) data.vms.push(...(await fetchJson(`v1/vms?after=${encodeURIComponent(data.next)}`)).vms);
  return data;
}

async function poll() {
  if (!$("views")) return; // signed out
  const ownPollId = ++pollId;
  clearTimeout(timer);
  if (!token() && !ssoEnabled) return signOut("");
  showView();
  const refresh = async (name) => {
    const path = name === "vm" ? vmPath(hashParams().get("vm")) : `v1/${name}`;
    if (resources[name]?.path !== path) resources[name] = { path };
    if (name === "vm") resetVmView(hashParams().get("vm"));
    const requestedAt = Date.now();
    const result = await fetchJson(path).then(
      (data) => ({ data, requestedAt, path }),
      (error) => ({ ...resources[name], error: error.message }),
    );
    // The user may have navigated to another view in the meantime.
    if (ownPollId !== pollId) return;
    resources[name] = result;
    if (!result.error) updateClockOffset(result.data.vms ?? [result.data]);
    // Update the ages first, so that unchanged rows compare equal to the new ones.
    tick();
    if (result.data && !result.error) RENDERERS[name](result.data);
    tick();
  };
  await Promise.all(VIEWS[view()].map(refresh));
  if (ownPollId === pollId) timer = setTimeout(poll, POLL_INTERVAL_MS);
}

/** Sign out and remove all fetched data from the tab. */
function signOut(reason) {
  if (!$("views")) return;
  pollId++;
  clearTimeout(timer);
  sessionStorage.removeItem("token");
  resources = {};
  openVm = null;
  document.body.replaceChildren($("sign-in"));
  $("sign-in").hidden = false;
  $("again").hidden = !ssoEnabled;
  setText($("refused"), reason);
  tick();
}

/* Formatting */

const UNITS = { days: 86_400, h: 3_600, min: 60, s: 1 };

function duration(seconds) {
  const [unit, length] = Object.entries(UNITS).find(([, each]) => seconds >= 2 * each) ?? ["s", 1];
  return `${Math.max(0, Math.floor(seconds / length))} ${unit}`;
}

function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${Number((bytes / 1024 ** power).toPrecision(3))} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

const sentence = (text) => text[0].toUpperCase() + text.slice(1) + (/[.!?]$/.test(text) ? "" : ".");
const formatTime = (instant) => `${new Date(instant).toISOString().slice(0, 19).replace("T", " ")} UTC`;
/** Format the time in the name of a recovery point, such as `20261222T062537.123Z`. */
const pointTime = (name) => name.replace(/^(....)(..)(..)T(..)(..)(..).*/, "$1-$2-$3 $4:$5:$6 UTC");
const secondsSince = (instant) => (Date.now() + clockOffsetMs - Date.parse(instant)) / 1000;

/* DOM helpers */

/** Set the text only if it has changed, because a screen reader would announce it again. */
function setText(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

const TIMESTAMP = /(\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d:\d\d(?:Z| UTC))?)/;

/** Split `text` into nodes so that no line break falls inside a date or a timestamp. */
const unbroken = (text) =>
  text.split(TIMESTAMP).map((part, at) => (at % 2 ? element("span", { className: "timestamp" }, part) : part));

/** Like `setText`, for text that may contain timestamps. */
function setTextUnbroken(node, text) {
  if (node.textContent !== text) node.replaceChildren(...unbroken(text));
}

function element(tag, properties, ...children) {
  const node = Object.assign(document.createElement(tag), properties);
  node.append(...children.filter(Boolean));
  return node;
}

/** Derive the clock offset from the ages that the API reports, because the browser's clock may be wrong. */
function updateClockOffset(vms) {
  const newest = vms.find((vm) => vm.newest)?.newest;
  const clock = newest ? Date.parse(newest.instant) + newest.age * 1_000 - Date.now() : clockOffsetMs;
  // Ignore small changes, which come from varying response times.
  if (Math.abs(clock - clockOffsetMs) > 2_000) clockOffsetMs = clock;
}

/** Create an element with the time since `instant`. `tick` keeps it current. */
const age = (instant) =>
  element("time", { dateTime: instant, title: formatTime(instant) }, duration(secondsSince(instant)));
/** Render an API message as a sentence, with commands in backticks as code. */
const prose = (text) =>
  sentence(text)
    .split("`")
    .flatMap((part, at) => (at % 2 ? element("code", {}, part) : unbroken(part)));
const lines = (...texts) => texts.filter(Boolean).map((text) => element("div", {}, ...prose(text)));
const runbook = (url) => url && element("a", { href: url, target: "_blank", rel: "noreferrer" }, "Runbook");

/** Replace the children with keyed nodes. Unchanged children are kept, which preserves a text selection. */
function reconcile(parent, nodes) {
  const before = new Map([...parent.children].map((each) => [each.dataset.key, each]));
  nodes.forEach(([key, node], at) => {
    node.dataset.key = key;
    const old = before.get(key);
    const current = old?.isEqualNode(node) ? old : node;
    if (parent.children[at] === current) return;
    const focused = old?.contains(document.activeElement);
    parent.insertBefore(current, parent.children[at] ?? null);
    if (focused) current.querySelector("a")?.focus({ preventScroll: true });
  });
  while (parent.children.length > nodes.length) parent.lastElementChild.remove();
}

/** Render table rows. `describe` returns an item's key, whether to highlight it, and its cells. */
function renderRows(id, items, describe) {
  const heads = $(id).parentElement.tHead.rows[0].cells;
  const row = (each) => {
    const [key, trouble, ...cells] = describe(each);
    const tr = element("tr", { className: trouble ? "trouble" : "" });
    for (const [at, cell] of cells.entries()) {
      tr.append(element("td", {}, ...[cell].flat()));
      // On a narrow screen, the column heading is shown beside the cell.
      tr.lastChild.dataset.head = heads[at].textContent;
    }
    return [key, tr];
  };
  reconcile($(id), items.map(row));
}

/** Render a list of messages. `suffix` returns a node to append to a message. */
function renderList(id, texts, suffix = () => null) {
  reconcile(
    $(id),
    [...new Set(texts)].map((text) => [text, element("li", {}, ...prose(text), " ", suffix(text))]),
  );
}

/* Views and region status */

function showView() {
  for (const main of all("main")) main.hidden = main.id !== view();
  for (const link of $("views").children) link.ariaCurrent = link.hash === location.hash ? "page" : null;
  tick();
}

function tick() {
  for (const time of all("time")) setText(time, duration(secondsSince(time.dateTime)));
  const shownErrors = new Set();
  for (const part of all("main:not([hidden]) [data-of]")) {
    const { data, requestedAt, error = "" } = resources[part.dataset.of] ?? {};
    const stale = data && (error || Date.now() - requestedAt > STALE_AFTER_MS);
    part.classList.toggle("loaded", Boolean(data));
    part.classList.toggle("stale", Boolean(stale));
    const [errorNote, ageNote] = part.querySelector(".note").children;
    // Show the same error only once, even if several sections have it.
    setText(errorNote, shownErrors.has(error) ? "" : error);
    const showAge = stale && !shownErrors.has(error);
    setText(ageNote, showAge ? ` This data is ${duration((Date.now() - requestedAt) / 1000)} old.` : "");
    if (stale || error) shownErrors.add(error);
  }
  const { region, problems = [] } = resources.region?.data ?? { region: "NovaCron" };
  document.title = shownErrors.size
    ? `(?) ${region}`
    : problems.length ? `(${problems.length}) ${region}` : region;
  if ($("health")) {
    const state = health(resources);
    setText($("health"), state);
    $("health").className = state === "healthy" ? "good" : "bad";
  }
}

/** The state for the heading; empty while it is loading. A healthy region lists its VMs without problems. */
function health({ region, vms }) {
  if (!region?.data) return "";
  if (region.data.problems.length) return "unhealthy";
  // If both requests have failed since the same poll, the heading describes that poll in the past tense.
  const listIsCurrent =
    vms?.data && region.requestedAt - vms.requestedAt < (vms.error ? POLL_INTERVAL_MS / 2 : STALE_AFTER_MS);
  if (!listIsCurrent) return vms?.error ? "unable to list its VMs" : "";
  const count = vms.data.vms.filter(hasProblem).length;
  return count ? `unhealthy: ${count} ${count === 1 ? "VM" : "VMs"} with problems` : "healthy";
}

function showRegion({ region, environment, seen_at, problems, runbooks, links, consensus }) {
  $("leave").hidden = !token();
  setText($("who"), [token()?.split(".")[1], role, until && `until ${until}`].filter(Boolean).join(", "));
  setText($("region"), `${region} in ${environment}`);
  setTextUnbroken($("as-of"), `As of ${formatTime(seen_at)}`);
  setText($("named"), region);
  renderList("problems", problems, (text) => runbook(runbooks[text]));
  renderRows("links", links, (each) => [
    each.region,
    each.reached === false,
    each.region,
    { true: "yes", false: "no", null: "not tried yet" }[each.reached],
    String(each.transfers),
    each.rtt ? `${(each.rtt * 1000).toFixed(1)} ms` : "–",
    lines(each.reached_reason),
  ]);
  const { quorum, leader, members, error } = consensus;
  const summary = quorum && `${quorum.healthy} of ${quorum.voters} voters reachable, ${quorum.size} needed`;
  setText($("consensus"), `Consensus: ${summary ?? error ?? "quorum status unknown"}`);
  renderRows("members", members, (each) => [
    each.name,
    !each.reachable,
    each.name || "(never started)",
    each.reachable ? "reachable" : "unreachable",
    each.learner ? "learner" : each.name === leader ? "leader" : "voter",
    String(each.lag ?? "–"),
  ]);
}

/* VM list */

const sourceHost = (vm) => vm.owner ?? vm.newest?.host ?? "–";
const latestPointTime = (vm) => (vm.newest ? Date.parse(vm.newest.instant) : 0);
const hasNotes = (vm) => vm.remarks.length > 0 || !vm.newest.frozen;
const hasProblem = (vm) => Boolean(vm.runbook || vm.problem || vm.damaged_points);
const targetRpo = ({ newest }) => (newest?.stopped ? "stopped" : newest?.every ? duration(newest.every) : "–");
const verified = (item) => (item.verified ? [age(item.verified), " ago"] : "not yet");
const rank = (vm) => [!vm.newest, hasProblem(vm), !vm.newest || hasNotes(vm), true].findIndex(Boolean);
const byName = (one, other) => one.name.localeCompare(other.name, "en", { numeric: true });
const SORT_ORDERS = {
  worst: (one, other) => rank(one) - rank(other) || latestPointTime(one) - latestPointTime(other),
  oldest: (one, other) => latestPointTime(one) - latestPointTime(other),
  name: byName,
  from: (one, other) => sourceHost(one).localeCompare(sourceHost(other)),
};
const FILTERS = {
  all: () => true,
  look: hasProblem,
  unfrozen: (vm) => vm.newest && !vm.newest.frozen,
  here: (vm) => vm.takeover,
};

function showVmList({ vms, capacity, drill }) {
  const { words: search, only, order } = Object.fromEntries(new FormData($("choice")));
  const searchText = (vm) =>
    [vm.name, vm.called, vm.uuid, sourceHost(vm), ...vm.remarks].join("\n").toLowerCase();
  const matching = vms.filter(
    (vm) => FILTERS[only](vm) && searchText(vm).includes(search.trim().toLowerCase()),
  );
  matching.sort((one, other) => SORT_ORDERS[order](one, other) || byName(one, other));
  const [shown, problems] = [matching.length, vms.filter(FILTERS.look).length];
  setText(
    $("count"),
    `VMs: ${shown < vms.length ? `${shown} of ` : ""}${vms.length} (${problems} with problems)`,
  );
  renderRows("list", matching, (vm) => [
    vm.name,
    // The highlight is on the RPO, which a lack of space or an old damaged recovery point does not affect.
    hasProblem(vm) && vm.why,
    element("a", { href: `#${new URLSearchParams({ vm: vm.name })}` }, vm.name),
    vm.newest ? age(vm.newest.instant) : "none",
    targetRpo(vm),
    vm.newest ? verified(vm) : "–",
    { true: "yes", false: "no" }[vm.newest?.frozen] ?? "–",
    sourceHost(vm),
    [...lines(...vm.remarks), runbook(vm.runbook)],
  ]);
  showCapacity($("vms"), capacity);
  showDrill(drill);
}

/** `capacity` is null if it is unknown. */
function showCapacity(main, capacity) {
  const line = main.querySelector(".capacity");
  line.hidden = !capacity;
  if (!capacity) return;
  const [meter, text] = line.children;
  meter.value = capacity.used / Math.max(1, capacity.used + capacity.free);
  setText(text, `Replica store: ${size(capacity.used)} used, ${size(capacity.free)} free`);
}

function showDrill(last) {
  const summary = last
    ? `${last.answered} of ${last.machines} VMs booted, ${formatTime(last.at)}`
    : "none yet. Run one with `dwcp failover --drill`";
  for (const each of all(".drill")) {
    reconcile(each, [["drill", element("span", {}, ...prose(`last test failover: ${summary}`))]]);
  }
}

/* VM details and failover */

let openVm;
/** The `point` of the failover script that is shown, and the time at which the script was `receivedAt`. */
let script = null;

/** Clear the details view when a different VM is opened. */
function resetVmView(name) {
  if (openVm === name) return;
  openVm = name;
  setText($("name"), name);
  for (const id of ["rpo", "remarks", "retention", "copies", "damaged", "points", "point-lost"]) {
    $(id).replaceChildren();
  }
  $("start").reset();
  $("start").hidden = $("needs-admin").hidden = true;
  clearScript();
}

function showVm(vm) {
  showDrill(vm.drill);
  showCapacity($("vm"), vm.capacity);
  const target = vm.newest?.every && !vm.newest.stopped && `. Target RPO: ${targetRpo(vm)}`;
  reconcile(
    $("rpo"),
    vm.newest ? [["rpo", element("span", {}, "Actual RPO: ", age(vm.newest.instant), target, ".")]] : [],
  );
  // A retention that does not fit is among the remarks.
  setText($("retention"), vm.retention?.fits ? sentence(vm.retention.summary) : "");
  renderList("remarks", vm.remarks, (text) => text === vm.remarks.at(-1) && runbook(vm.runbook));
  const points = vm.points.toReversed();
  renderRows("copies", points, (each) => [
    each.point,
    false,
    unbroken(formatTime(each.instant)),
    age(each.instant),
    verified(each),
    each.frozen ? "yes" : "no",
    size(each.disks.reduce((sum, disk) => sum + disk.size, 0)),
    each.host,
    lines(
      each.late && "diverged (sent by the old source)",
      each.stopped && "the VM was stopped",
      each.left_out.length > 0 && `excludes ${each.left_out.join(", ")}`,
      !each.frozen && each.not_frozen_why,
    ),
  ]);
  renderList(
    "damaged",
    Object.entries(vm.damaged).map(([point, reason]) => `recovery point ${point} cannot be used: ${reason}`),
  );
  // Offer a failover only to admins.
  const startable = role === "admin" && vm.newest;
  $("needs-admin").hidden = role === "admin" || !vm.newest;
  if (startable && !$("points").length) $("start").elements.for.value = vm.newest.hypervisor;
  $("start").hidden = !startable;
  if (startable) showFailoverForm(vm, points);
}

function showFailoverForm(vm, points) {
  for (const field of all("#start [data-for]")) {
    const applies = field.dataset.for.split(" ").includes($("start").elements.for.value);
    field.disabled = field.parentElement.hidden = !applies;
  }
  const confirmation = `I confirm that ${vm.name} is off on its source host, ${vm.newest.host}.`;
  // A confirmation for one host says nothing about another.
  if ($("old-place").textContent !== confirmation) {
    $("off").checked = false;
    clearScript();
  }
  setText($("old-place"), confirmation);

  const isLost = (point) => point && !points.some((each) => each.point === point);
  const fate = (point) => (point in vm.damaged ? "is damaged" : "was deleted");
  const option = (value, text) => [value, element("option", { value }, text)];
  const chosen = $("points").value;
  // Only the user changes the choice, so a lost recovery point stays in the list until then.
  reconcile($("points"), [
    option("", "Latest"),
    ...points.map((each) => option(each.point, formatTime(each.instant))),
    ...(isLost(chosen) ? [option(chosen, `${pointTime(chosen)} (lost)`)] : []),
  ]);
  if ($("points").value !== chosen) $("points").value = chosen;
  const refusal = isLost(chosen) ? `The recovery point of ${pointTime(chosen)} ${fate(chosen)}. Choose another.` : "";
  setText($("point-lost"), refusal);
  $("points").setCustomValidity(refusal);
  // A list that was requested before the script may not have its recovery point yet.
  if (script && isLost(script.point) && resources.vm.requestedAt > script.receivedAt) {
    const { point } = script;
    clearScript();
    if (!chosen) setText($("start-refused"), `The script’s recovery point ${fate(point)}. Generate a new script.`);
  }
}

/** Remove the failover script. It is valid only for the VM and the options that it was generated for. */
function clearScript() {
  script = null;
  $("recipe").hidden = true;
  for (const id of ["commands", "copied", "start-refused"]) setText($(id), "");
}

function scriptPath() {
  const options = [...new FormData($("start"))].filter(([, value]) => value);
  return `${vmPath(openVm)}/start?${new URLSearchParams(options)}`;
}

/** Replace the query parameters in a hint of the API, such as `&cpu=MODEL`, with the fields of the form. */
function inFormTerms(hint) {
  return hint.replace(/&(\w+)=(\w+)/g, (parameter, name, value) => {
    const field = $("start").elements[name];
    if (!field) return parameter;
    const label = `“${field.parentElement.textContent.trim()}”`;
    return field.type === "checkbox" ? label : `${value} in ${label}`;
  });
}

async function showScript(event) {
  event.preventDefault();
  clearScript();
  const path = scriptPath();
  const data = await fetchJson(path).catch((error) => error);
  // The user may have opened another VM or changed an option in the meantime.
  if (!openVm || path !== scriptPath()) return;
  if (data instanceof Error) return setText($("start-refused"), data.message);
  script = { point: data.point, receivedAt: Date.now() };
  setText($("first"), data.first);
  setText($("restores"), data.restores);
  renderList("look-at", [
    ...data.differences.map(
      ({ what, was, now, change }) =>
        `${what}: ${was} on the source, ${now} on the target. To change it, use ${inFormTerms(change)}`,
    ),
    ...data.needs.map((each) => `required on the target: ${each}`),
    ...data.lost.map((each) => `not restored: ${each}`),
  ]);
  setText($("commands"), data.commands);
  setTextUnbroken($("until"), formatTime(data.until));
  $("recipe").hidden = false;
}

function copyScript() {
  $("commands").select();
  // The Clipboard API, which replaces `execCommand`, works only over HTTPS.
  const done = document.execCommand("copy");
  setText($("copied"), done ? "Copied." : "The browser blocked copying. Press Ctrl+C.");
}

/* Replication jobs and schedules */

const isActive = ({ state }) => ["running", "connecting"].includes(state);

function showReplications({ replications, error }) {
  setText($("missing"), error ? `Queued jobs are not shown: ${error}` : "");
  const sorted = replications.toSorted((one, other) => isActive(other) - isActive(one));
  renderRows("replications", sorted, (each) => [
    each.id,
    each.state === "failed",
    each.name,
    each.state,
    `${each.direction === "out" ? "to" : "from"} ${each.region}`,
    progress(each),
    lines(each.error ?? (each.state === "running" && each.limit && `limited by: ${each.limit}`)),
  ]);
}

function progress({ state, size: total, durable, rate }) {
  if (!total) return "–";
  const share = `${Math.floor((100 * durable) / total)} % of ${size(total)}`;
  if (state !== "running") return share;
  const left = rate > 0 ? `, ${duration((total - durable) / rate)} left` : "";
  return [element("progress", { max: total, value: durable }), `${share}, ${size(rate)}/s${left}`];
}

function showSchedules({ schedules }) {
  renderRows("schedules", schedules, (each) => [
    each.id,
    each.last?.state === "failed",
    each.image,
    each.last?.state ?? "–",
    `to ${each.region}`,
    duration(each.every),
    unbroken(formatTime(each.next)),
    lines(each.last?.error),
  ]);
}

const RENDERERS = {
  region: showRegion,
  vms: showVmList,
  vm: showVm,
  replications: showReplications,
  schedules: showSchedules,
};

/* Event handlers */

function on(id, event, handler) {
  $(id).addEventListener(event, handler);
}

on("sign-in", "submit", (event) => {
  event.preventDefault();
  sessionStorage.setItem("token", $("token").value.trim().split(/\s+/).at(-1));
  location.reload();
});
on("leave", "click", () => signOut(""));
on("choice", "input", () => resources.vms?.data && showVmList(resources.vms.data));
on("choice", "submit", (event) => event.preventDefault());
on("start", "input", () => {
  clearScript();
  showVm(resources.vm.data);
});
on("start", "submit", showScript);
on("copy", "click", copyScript);
addEventListener("hashchange", () => {
  poll();
  document.querySelector("main:not([hidden])").focus();
  scrollTo(0, 0);
});
for (const event of ["online", "visibilitychange"]) addEventListener(event, poll);
setInterval(tick, 1_000);
poll();
