/* What `/v1` tells, for people. Whatever it tells stays text: nothing here reads HTML.

   `look` asks again and again, `figures` has what was told, `show` puts it on the page, and `tick` lets ages
   count on and says which figures are old. */

const LOOK = 5_000; // from one look to the next, in ms
const OLD = 15_000;
const PATIENCE = 15_000;

/** What each `main` of the page shows. */
const VIEWS = {
  vms: ["region", "vms"],
  vm: ["region", "vm"],
  way: ["region", "replications", "schedules"],
};

/** By name: what was `told`, when and by which `path` it was `asked` for, and why the last look failed. */
let figures = {};
let role, until; // of the token
let ahead = 0; // the region's clock before that of this machine, in ms
let turn = 0;
let timer;

const $ = (id) => document.getElementById(id);
const all = (selector) => document.querySelectorAll(selector);
const token = () => sessionStorage.getItem("token");
/** Whether a proxy in front of the region may say who somebody is. */
const signsOn = "signsOn" in document.documentElement.dataset;
const place = () => new URLSearchParams(location.hash.slice(1));
const view = () => Object.keys(VIEWS).find((each) => place().has(each)) ?? "vms";
const pathOf = (machine) => `v1/vms/${encodeURIComponent(machine)}`;

/* Asking */

/** What the API tells. Throws an Error that says why it doesn't. */
async function ask(path) {
  const headers = { Accept: "application/json", ...(token() && { Authorization: `Bearer ${token()}` }) };
  const signal = AbortSignal.timeout(PATIENCE);
  const answer = await fetch(path, { headers, signal, cache: "no-store" }).catch(() => null);
  if (!answer) throw new Error("The API is unreachable.");
  // A gateway on the way has words of its own.
  const told = await answer.json().catch(() => null);
  if (answer.ok && !told) throw new Error("The API's response is incomplete or not JSON.");
  if (!answer.ok) {
    const error = told?.error ?? `the request failed with HTTP ${answer.status}`;
    const why = sentence(error) + (told?.allowed ? ` Allowed: ${told.allowed}.` : "");
    if (answer.status === 401) leave(why);
    throw new Error(why);
  }
  role = answer.headers.get("Novacron-Role");
  until = answer.headers.get("Novacron-Token-Until");
  // The API tells of 500 machines at a time.
  if (told.next) told.vms.push(...(await ask(`v1/vms?after=${encodeURIComponent(told.next)}`)).vms);
  return told;
}

async function look() {
  if (!$("views")) return; // somebody has left
  const own = ++turn;
  clearTimeout(timer);
  if (!token() && !signsOn) return leave("");
  show();
  const each = async (name) => {
    const path = name === "vm" ? pathOf(place().get("vm")) : `v1/${name}`;
    if (figures[name]?.path !== path) figures[name] = { path };
    if (name === "vm") prepare(place().get("vm"));
    const asked = Date.now();
    const found = await ask(path).then(
      (told) => ({ told, asked, path }),
      (error) => ({ ...figures[name], error: error.message }),
    );
    // Meanwhile somebody may have gone to another place.
    if (own !== turn) return;
    figures[name] = found;
    if (!found.error) setClock(found.told.vms ?? [found.told]);
    // With the ages of this second, what is on the page equals what is the same.
    tick();
    if (found.told && !found.error) SHOWN[name](found.told);
    tick();
  };
  await Promise.all(VIEWS[view()].map(each));
  if (own === turn) timer = setTimeout(look, LOOK);
}

/** Sign out. Nothing of what was seen stays in the tab. */
function leave(why) {
  if (!$("views")) return;
  turn++;
  clearTimeout(timer);
  sessionStorage.removeItem("token");
  figures = {};
  opened = null;
  document.body.replaceChildren($("sign-in"));
  $("sign-in").hidden = false;
  $("again").hidden = !signsOn;
  say($("refused"), why);
  tick();
}

/* Words */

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
const moment = (instant) => `${new Date(instant).toISOString().slice(0, 19).replace("T", " ")} UTC`;
const since = (instant) => (Date.now() + ahead - Date.parse(instant)) / 1000;

/* Parts of the page */

/** What is the same isn't written again: a screen reader would say it again. */
function say(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

const TIMESTAMP = /(\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d:\d\d(?:Z| UTC))?)/;

/** Split `text` into nodes so that no line break falls inside a date or a timestamp. */
const unbroken = (text) =>
  text.split(TIMESTAMP).map((part, at) => (at % 2 ? make("span", { className: "timestamp" }, part) : part));

/** Like `say`, for text that may contain timestamps. */
function sayUnbroken(node, text) {
  if (node.textContent !== text) node.replaceChildren(...unbroken(text));
}

function make(tag, properties, ...inside) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...inside.filter(Boolean));
  return made;
}

/** Ages are those that the region tells: the clock of this machine may be wrong. */
function setClock(vms) {
  const newest = vms.find((vm) => vm.newest)?.newest;
  const clock = newest ? Date.parse(newest.instant) + newest.age * 1_000 - Date.now() : ahead;
  // How long an answer takes isn't always the same.
  if (Math.abs(clock - ahead) > 2_000) ahead = clock;
}

/** How long ago that was. `tick` counts on. */
const age = (instant) =>
  make("time", { dateTime: instant, title: moment(instant) }, duration(since(instant)));
/** A sentence of the API, which has commands `like this`. */
const prose = (text) =>
  sentence(text)
    .split("`")
    .flatMap((part, at) => (at % 2 ? make("code", {}, part) : unbroken(part)));
const lines = (...texts) => texts.filter(Boolean).map((text) => make("div", {}, ...prose(text)));
const runbook = (url) => url && make("a", { href: url, target: "_blank", rel: "noreferrer" }, "Runbook");

/** Put these nodes in the place of what is there, by their keys. What is the same stays, with a selection. */
function fill(parent, nodes) {
  const before = new Map([...parent.children].map((each) => [each.dataset.key, each]));
  nodes.forEach(([key, node], at) => {
    node.dataset.key = key;
    const old = before.get(key);
    const kept = old?.isEqualNode(node) ? old : node;
    if (parent.children[at] === kept) return;
    const focused = old?.contains(document.activeElement);
    parent.insertBefore(kept, parent.children[at] ?? null);
    if (focused) kept.querySelector("a")?.focus({ preventScroll: true });
  });
  while (parent.children.length > nodes.length) parent.lastElementChild.remove();
}

/** Rows of a table. `describe` gives the key of one, whether it is in trouble, and its cells. */
function rows(id, found, describe) {
  const heads = $(id).parentElement.tHead.rows[0].cells;
  const row = (each) => {
    const [key, trouble, ...cells] = describe(each);
    const made = make("tr", { className: trouble ? "trouble" : "" });
    for (const [at, cell] of cells.entries()) {
      made.append(make("td", {}, ...[cell].flat()));
      // A narrow screen has it beside the cell.
      made.lastChild.dataset.head = heads[at].textContent;
    }
    return [key, made];
  };
  fill($(id), found.map(row));
}

/** `more`: what follows one of the texts. */
function list(id, texts, more = () => null) {
  fill(
    $(id),
    [...new Set(texts)].map((text) => [text, make("li", {}, ...prose(text), " ", more(text))]),
  );
}

/* What it shows */

function show() {
  for (const main of all("main")) main.hidden = main.id !== view();
  for (const link of $("views").children) link.ariaCurrent = link.hash === location.hash ? "page" : null;
  tick();
}

function tick() {
  for (const time of all("time")) say(time, duration(since(time.dateTime)));
  const said = new Set();
  for (const part of all("main:not([hidden]) [data-of]")) {
    const { told, asked, error = "" } = figures[part.dataset.of] ?? {};
    const old = told && (error || Date.now() - asked > OLD);
    part.classList.toggle("told", Boolean(told));
    part.classList.toggle("old", Boolean(old));
    const [why, how] = part.querySelector(".note").children;
    // Once for all parts that fail alike.
    say(why, said.has(error) ? "" : error);
    say(how, old && !said.has(error) ? ` This data is ${duration((Date.now() - asked) / 1000)} old.` : "");
    if (old || error) said.add(error);
  }
  const { region, problems = [] } = figures.region?.told ?? { region: "NovaCron" };
  document.title = said.size ? `(?) ${region}` : problems.length ? `(${problems.length}) ${region}` : region;
  if ($("health")) {
    const state = health(figures);
    say($("health"), state);
    $("health").className = state === "healthy" ? "well" : "bad";
  }
}

/** The state for the heading; empty while it is loading. A region is healthy only if it can list its VMs. */
function health({ region, vms }) {
  if (!region?.told) return "";
  if (region.told.problems.length) return "unhealthy";
  // If both requests have failed since the same poll, the heading describes that poll in the past tense.
  const listIsCurrent = vms?.told && region.asked - vms.asked < (vms.error ? LOOK / 2 : OLD);
  if (listIsCurrent) return "healthy";
  return vms?.error ? "unable to list its VMs" : "";
}

function showRegion({ region, environment, seen_at, problems, runbooks, links, consensus }) {
  $("leave").hidden = !token();
  say($("who"), [token()?.split(".")[1], role, until && `until ${until}`].filter(Boolean).join(", "));
  say($("region"), `${region} in ${environment}`);
  sayUnbroken($("as-of"), `As of ${moment(seen_at)}`);
  say($("named"), region);
  list("problems", problems, (text) => runbook(runbooks[text]));
  rows("links", links, (each) => [
    each.region,
    each.reached === false,
    each.region,
    { true: "yes", false: "no", null: "not tried yet" }[each.reached],
    String(each.transfers),
    each.rtt ? `${(each.rtt * 1000).toFixed(1)} ms` : "–",
    lines(each.reached_reason),
  ]);
  const { quorum, leader, members, error } = consensus;
  const answer = quorum && `${quorum.healthy} of ${quorum.voters} voters reachable, ${quorum.size} needed`;
  say($("consensus"), `Consensus: ${answer ?? error ?? "quorum status unknown"}`);
  rows("members", members, (each) => [
    each.name,
    !each.reachable,
    each.name || "(never started)",
    each.reachable ? "reachable" : "unreachable",
    each.learner ? "learner" : each.name === leader ? "leader" : "voter",
    String(each.lag ?? "–"),
  ]);
}

/* Machines */

const from = (vm) => vm.owner ?? vm.newest?.host ?? "–";
const born = (vm) => (vm.newest ? Date.parse(vm.newest.instant) : 0);
const remarkable = (vm) => vm.remarks.length > 0 || !vm.newest.frozen;
const hasProblem = (vm) => Boolean(vm.runbook || vm.problem || vm.damaged_points);
const targetRpo = ({ newest }) => (newest?.stopped ? "stopped" : newest?.every ? duration(newest.every) : "–");
const verified = (item) => (item.verified ? [age(item.verified), " ago"] : "not yet");
const rank = (vm) => [!vm.newest, hasProblem(vm), !vm.newest || remarkable(vm), true].findIndex(Boolean);
const byName = (one, other) => one.name.localeCompare(other.name, "en", { numeric: true });
const ORDERS = {
  worst: (one, other) => rank(one) - rank(other) || born(one) - born(other),
  oldest: (one, other) => born(one) - born(other),
  name: byName,
  from: (one, other) => from(one).localeCompare(from(other)),
};
const CHOICES = {
  all: () => true,
  look: hasProblem,
  unfrozen: (vm) => vm.newest && !vm.newest.frozen,
  here: (vm) => vm.takeover,
};

function showMachines({ vms, capacity, drill }) {
  const { words, only, order } = Object.fromEntries(new FormData($("choice")));
  const about = (vm) => [vm.name, vm.called, vm.uuid, from(vm), ...vm.remarks].join("\n").toLowerCase();
  const chosen = vms.filter((vm) => CHOICES[only](vm) && about(vm).includes(words.trim().toLowerCase()));
  chosen.sort((one, other) => ORDERS[order](one, other) || byName(one, other));
  const [some, bad] = [chosen.length, vms.filter(CHOICES.look).length];
  say($("count"), `VMs: ${some < vms.length ? `${some} of ` : ""}${vms.length} (${bad} with problems)`);
  rows("list", chosen, (vm) => [
    vm.name,
    // The highlight is on the RPO, which a lack of space or an old damaged recovery point does not affect.
    hasProblem(vm) && vm.why,
    make("a", { href: `#${new URLSearchParams({ vm: vm.name })}` }, vm.name),
    vm.newest ? age(vm.newest.instant) : "none",
    targetRpo(vm),
    vm.newest ? verified(vm) : "–",
    { true: "yes", false: "no" }[vm.newest?.frozen] ?? "–",
    from(vm),
    [...lines(...vm.remarks), runbook(vm.runbook)],
  ]);
  showCapacity($("vms"), capacity);
  showDrill(drill);
}

/** `capacity` is null if the replica store is of an older version. */
function showCapacity(main, capacity) {
  const line = main.querySelector(".capacity");
  line.hidden = !capacity;
  if (!capacity) return;
  const [meter, text] = line.children;
  meter.value = capacity.used / Math.max(1, capacity.used + capacity.free);
  say(text, `Replica store: ${size(capacity.used)} used, ${size(capacity.free)} free`);
}

function showDrill(last) {
  const ended = last
    ? `${last.answered} of ${last.machines} VMs booted, ${moment(last.at)}`
    : "none yet";
  for (const each of all(".drill")) sayUnbroken(each, `Last test failover: ${ended}.`);
}

/* One machine, and how it is started here */

let opened;

/** For another machine than the last one. */
function prepare(name) {
  if (opened === name) return;
  opened = name;
  say($("name"), name);
  for (const id of ["rpo", "remarks", "retention", "copies", "damaged"]) $(id).replaceChildren();
  $("start").reset();
  $("start").hidden = true;
  withdraw();
}

function showMachine(vm) {
  showDrill(vm.drill);
  showCapacity($("vm"), vm.capacity);
  const target = vm.newest?.every && !vm.newest.stopped && `. Target RPO: ${targetRpo(vm)}`;
  fill($("rpo"), vm.newest ? [["rpo", make("span", {}, "Actual RPO: ", age(vm.newest.instant), target, ".")]] : []);
  // A retention that does not fit is among the remarks.
  say($("retention"), vm.retention?.fits ? sentence(vm.retention.summary) : "");
  list("remarks", vm.remarks, (text) => text === vm.remarks.at(-1) && runbook(vm.runbook));
  const copies = vm.points.toReversed();
  rows("copies", copies, (each) => [
    each.point,
    false,
    unbroken(moment(each.instant)),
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
  list(
    "damaged",
    Object.entries(vm.damaged).map(([point, why]) => `recovery point ${point} cannot be used: ${why}`),
  );
  // What a role may not do isn't offered.
  const startable = role === "admin" && vm.newest;
  if (startable && $("start").hidden) $("start").elements.for.value = vm.newest.hypervisor;
  $("start").hidden = !startable;
  if (!startable) return;
  const others = copies.filter((each) => each.point !== vm.newest.point);
  const option = (value, text) => [value, make("option", { value }, text)];
  fill($("points"), [
    option("", "Latest"),
    ...others.map((each) => option(each.point, moment(each.instant))),
  ]);
  say($("old-place"), `I confirm that ${vm.name} is off on its source host, ${vm.newest.host}.`);
}

/** Commands for another machine, or for other wishes, are none for this one. */
function withdraw() {
  $("recipe").hidden = true;
  for (const id of ["commands", "copied", "start-refused"]) say($(id), "");
}

function wishes() {
  const given = [...new FormData($("start"))].filter(([, value]) => value);
  return `${pathOf(opened)}/start?${new URLSearchParams(given)}`;
}

async function showStart(event) {
  event.preventDefault();
  withdraw();
  const path = wishes();
  const told = await ask(path).catch((error) => say($("start-refused"), error.message));
  if (!told || !opened || path !== wishes()) return;
  say($("first"), told.first);
  list("look-at", [
    ...told.differences.map(
      (each) => `${each.what}: ${each.was} on the source, ${each.now} on the target (change: ${each.change})`,
    ),
    ...told.needs.map((each) => `required on the target: ${each}`),
    ...told.lost.map((each) => `not restored: ${each}`),
  ]);
  say($("commands"), told.commands);
  sayUnbroken($("until"), moment(told.until));
  $("recipe").hidden = false;
}

function copy() {
  $("commands").select();
  // What replaces it works over HTTPS alone.
  const done = document.execCommand("copy");
  say($("copied"), done ? "Copied." : "The browser blocked copying. Press Ctrl+C.");
}

/* What is on its way */

const underWay = ({ state }) => ["running", "connecting"].includes(state);

function showReplications({ replications, error }) {
  say($("missing"), error ? `Queued jobs are not shown: ${error}` : "");
  const sorted = replications.toSorted((one, other) => underWay(other) - underWay(one));
  rows("replications", sorted, (each) => [
    each.id,
    each.state === "failed",
    each.name,
    each.state,
    `${each.direction === "out" ? "to" : "from"} ${each.region}`,
    progress(each),
    lines(each.error ?? (each.state === "running" && each.limit && `limited by: ${each.limit}`)),
  ]);
}

function progress({ state, size: whole, durable, rate }) {
  if (!whole) return "–";
  const share = `${Math.floor((100 * durable) / whole)} % of ${size(whole)}`;
  if (state !== "running") return share;
  const left = rate > 0 ? `, ${duration((whole - durable) / rate)} left` : "";
  return [make("progress", { max: whole, value: durable }), `${share}, ${size(rate)}/s${left}`];
}

function showSchedules({ schedules }) {
  rows("schedules", schedules, (each) => [
    each.id,
    each.last?.state === "failed",
    each.image,
    each.last?.state ?? "–",
    `to ${each.region}`,
    duration(each.every),
    unbroken(moment(each.next)),
    lines(each.last?.error),
  ]);
}

const SHOWN = {
  region: showRegion,
  vms: showMachines,
  vm: showMachine,
  replications: showReplications,
  schedules: showSchedules,
};

/* What people do */

function on(id, event, handler) {
  $(id).addEventListener(event, handler);
}

on("sign-in", "submit", (event) => {
  event.preventDefault();
  sessionStorage.setItem("token", $("token").value.trim());
  location.reload();
});
on("leave", "click", () => leave(""));
on("choice", "input", () => figures.vms?.told && showMachines(figures.vms.told));
on("choice", "submit", (event) => event.preventDefault());
on("start", "input", withdraw);
on("start", "submit", showStart);
on("copy", "click", copy);
addEventListener("hashchange", () => {
  look();
  document.querySelector("main:not([hidden])").focus();
  scrollTo(0, 0);
});
for (const event of ["online", "visibilitychange"]) addEventListener(event, look);
setInterval(tick, 1_000);
look();
