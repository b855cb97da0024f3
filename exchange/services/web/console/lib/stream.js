// One WebSocket for the whole console. It reconnects, resubscribes and resumes by itself.
import { token } from "./api.js";
import { store, useEffect, useState } from "./ui.js";

const SILENCE_MS = 6000;
const PAINT_MS = 100;
const SLOWEST_PAINT_MS = 1000;
const IDLE_PER_PAINT = 3;
const RECONNECT_MS = 1000;

/** `{problem, since}`: why the data on screen is stale, if it is. */
export const connection = store({});

const subscriptions = new Map();
let socket, watchdog, exchangeProblem;
let nextId = 1;

function report() {
  const problem = exchangeProblem ?? [...subscriptions.values()].find((s) => s.problem)?.problem;
  const old = connection.get();
  if (problem !== old.problem)
    connection.set({ problem, since: problem && (old.since ?? Date.now()) });
}

function send(message) {
  if (socket?.readyState === WebSocket.OPEN) socket.send(JSON.stringify(message));
}

function request(id) {
  const subscription = subscriptions.get(id);
  if (!subscription) return;
  subscription.topic = undefined;
  send({ op: "subscribe", id, ...subscription.params });
}

function release(topic) {
  const needed = [...subscriptions.values()].some((other) => other.topic === topic);
  if (topic && !needed) send({ op: "unsubscribe", topic });
}

function deliver(subscription, message) {
  subscription.problem = message.type === "stale" ? message.detail : undefined;
  if (subscription.problem) return;
  if (subscription.params.fromSeq) subscription.params.fromSeq = after(message.seq);
  subscription.onMessage(message);
}

function receive(message) {
  const requester = subscriptions.get(message.id);
  if (message.type === "heartbeat") {
    exchangeProblem = message.live ? undefined : "The exchange has no reachable primary.";
  } else if (message.type === "subscribed") {
    if (requester) requester.topic = message.topic;
    else release(message.topic);
  } else if (message.type === "unsubscribed") {
    // A new subscription to the same topic may have overtaken the release.
    for (const [id, { topic }] of subscriptions) if (topic === message.topic) request(id);
  } else if (message.code === "HISTORY_DIVERGED") {
    location.reload(); // the page shows events that a restore took back
  } else if (message.type === "error" && requester) {
    requester.problem = message.status === 401 ? "Please sign in again." : message.detail;
    setTimeout(() => requester.topic || request(message.id), SILENCE_MS);
  } else if (message.topic) {
    for (const each of subscriptions.values())
      if (each.topic === message.topic) deliver(each, message);
  }
  report();
}

function expectMessage() {
  clearTimeout(watchdog);
  watchdog = setTimeout(reconnect, SILENCE_MS);
}

export function connect() {
  socket = new WebSocket(`${location.origin.replace("http", "ws")}/api/v1/stream`);
  socket.onopen = () => {
    send({ op: "auth", token: token.get() });
    for (const id of subscriptions.keys()) request(id);
  };
  socket.onmessage = (event) => {
    expectMessage();
    receive(JSON.parse(event.data));
  };
  socket.onclose = reconnect;
  expectMessage();
}

export function disconnect() {
  clearTimeout(watchdog);
  socket.onmessage = socket.onclose = null;
  socket.close();
}

/** Start over with fresh snapshots. */
export function reconnect() {
  disconnect();
  exchangeProblem = "The connection was lost. Reconnecting.";
  report();
  watchdog = setTimeout(connect, RECONNECT_MS);
}

/** The sequence number that follows `seq`. */
export const after = (seq) => String(BigInt(seq) + 1n);

/** Follow `{channel, ...parameters}`; returns the function that stops. */
export function subscribe(params, onMessage) {
  const id = nextId++;
  const subscription = { params: { ...params }, onMessage };
  subscriptions.set(id, subscription);
  request(id);
  return () => {
    subscriptions.delete(id);
    release(subscription.topic);
  };
}

const unpainted = new Map();
let paintDelay = PAINT_MS;

/** The pause after a paint grows with its cost, so a slow device still has time for the user. */
function paint() {
  const started = performance.now();
  const due = [...unpainted];
  unpainted.clear();
  for (const [show, latest] of due) show(latest);
  function measure() {
    const pause = IDLE_PER_PAINT * (performance.now() - started);
    paintDelay = Math.min(Math.max(pause, PAINT_MS), SLOWEST_PAINT_MS);
  }
  if (!document.hidden) requestAnimationFrame(() => setTimeout(measure));
}

/** Call `show` with its latest state in the next paint, which all streams share. */
export function paintSoon(show, state) {
  if (!unpainted.size) setTimeout(paint, paintDelay);
  unpainted.set(show, state);
}

/** A channel's messages folded by `reduce(state, message)`; by default its latest data. */
export function useChannel(params, reduce = (_, message) => message.data, initial = undefined) {
  const key = JSON.stringify(params);
  const [state, setState] = useState();
  useEffect(() => {
    if (!params) return;
    let value = initial;
    return subscribe(params, (message) => {
      value = reduce(value, message);
      paintSoon(setState, { key, value });
    });
  }, [key]);
  return state && state.key === key ? state.value : initial;
}
