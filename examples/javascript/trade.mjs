// A complete trading client on a stock gRPC library. It places and cancels bids, keeps the order
// book and follows its executions, and loses or doubles nothing when a node fails.
//
//   npm install && node trade.mjs [SYMBOL] [ORDERS]      0 orders = until Ctrl-C
//
// ENDPOINTS  the nodes, as HOST:PORT,HOST:PORT
// CA_FILE    the venue's certificate authority; turns TLS on
// CERT_FILE  the member's certificate, if the venue asks for one; KEY_FILE has its key
// API_KEY    KEY:SECRET
// MEMBER     who trades, on a venue without authentication
//
// docs/tutorials/grpc-client.md explains each step.
import { randomUUID } from "node:crypto";
import { lookup } from "node:dns/promises";
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { checkServerIdentity } from "node:tls";
import { fileURLToPath } from "node:url";
import grpc from "@grpc/grpc-js";
import loader from "@grpc/proto-loader";

const { ENDPOINTS = "127.0.0.1:7001,127.0.0.1:7002", MEMBER = "alice" } = process.env;
const { CA_FILE, CERT_FILE, KEY_FILE, API_KEY } = process.env;
const PROTO = fileURLToPath(new URL("../../proto", import.meta.url));
const DEADLINE_MS = 1_500; // of one attempt
const SILENCE_MS = 2_500; // a live stream sends a message every second
const RETRY_PAUSE_MS = 100;
const GIVE_UP_MS = 30_000;
const ORDER_PAUSE_MS = 50;
const OPEN_BIDS = 3;
const PRICE_LEVELS = 5;
const RETRYABLE = [
  grpc.status.UNAVAILABLE,
  grpc.status.DEADLINE_EXCEEDED,
  grpc.status.RESOURCE_EXHAUSTED,
  grpc.status.OUT_OF_RANGE, // a follower has not reached our position yet
  // Libraries also report a broken connection as one of these.
  grpc.status.CANCELLED,
  grpc.status.INTERNAL,
  grpc.status.UNKNOWN,
];

/** Returns the stubs of three services, which share one channel to all nodes. */
async function connect() {
  const nodes = await Promise.all(ENDPOINTS.split(",").map(resolve));
  const target = `ipv4:${nodes.map((node) => node.address).join(",")}`;
  const credentials = CA_FILE ? tlsCredentials(nodes) : grpc.credentials.createInsecure();
  const channel = new grpc.Channel(target, credentials, {
    "grpc.service_config": readFileSync(`${PROTO}/service_config.json`, "utf8"),
    "grpc.keepalive_time_ms": 250,
    "grpc.keepalive_timeout_ms": 1_000,
    "grpc.keepalive_permit_without_calls": 1,
    "grpc.initial_reconnect_backoff_ms": 100,
    "grpc.max_reconnect_backoff_ms": 500,
    // The name that TLS sends to the server must not be an IP address.
    "grpc.ssl_target_name_override": isIP(nodes[0].host) ? "lockstep" : nodes[0].host,
  });
  const files = ["order", "market_data", "reference_data"];
  const definition = loader.loadSync(
    files.map((name) => `exchange/api/v1/${name}_service.proto`),
    // Prices and quantities have 64 bits, and a JavaScript number only 53.
    { includeDirs: [PROTO], keepCase: true, longs: String, enums: String, defaults: true },
  );
  const api = grpc.loadPackageDefinition(definition).exchange.api.v1;
  const stub = (Service) => new Service(target, credentials, { channelOverride: channel });
  return {
    orders: stub(api.OrderService),
    marketData: stub(api.MarketDataService),
    referenceData: stub(api.ReferenceDataService),
  };
}

/** An `ipv4:` target takes no host names. */
async function resolve(endpoint) {
  const [host, port] = endpoint.split(":");
  const { address } = await lookup(host, { family: 4 });
  return { host, address: `${address}:${port}` };
}

/** A channel would check every node against one name. This accepts the name of any listed node. */
function tlsCredentials(nodes) {
  const read = (file) => (file ? readFileSync(file) : null);
  return grpc.credentials.createSsl(read(CA_FILE), read(KEY_FILE), read(CERT_FILE), {
    checkServerIdentity(_, certificate) {
      const errors = nodes.map((node) => checkServerIdentity(node.host, certificate));
      return errors.every(Boolean) ? errors[0] : undefined;
    },
  });
}

const metadata = new grpc.Metadata();
if (API_KEY) metadata.set("authorization", `Bearer ${API_KEY}`);
else metadata.set("lockstep-member", MEMBER);
metadata.set("lockstep-heartbeat", "1");

/** Errors from the exchange have a reason, such as NOT_LEADER. Those of the library have none. */
function describe(error) {
  const [reason] = error.metadata?.get("lockstep-reason") ?? [];
  return reason ? `${reason}: ${error.details}` : error.message;
}

/** Pauses before the next attempt, or throws the error if a retry cannot help. */
async function pauseOrThrow(method, error, lastSuccess) {
  if (!RETRYABLE.includes(error.code) || Date.now() - lastSuccess > GIVE_UP_MS) throw error;
  console.error(`retrying ${method} after ${describe(error)}`);
  await sleep(RETRY_PAUSE_MS);
}

/** Sends the same request until it is answered. Its cl_ord_id makes it take effect once. */
async function call(stub, method, request) {
  const start = Date.now();
  for (;;) {
    try {
      return await new Promise((answered, failed) => {
        const options = { deadline: Date.now() + DEADLINE_MS };
        stub[method](request, metadata, options, (error, response) =>
          error ? failed(error) : answered(response),
        );
      });
    } catch (error) {
      await pauseOrThrow(method, error, start);
    }
  }
}

/** Reads a stream for ever, and reopens it with `nextRequest()` when it ends or falls silent. */
async function follow(stub, method, nextRequest, onMessage) {
  let lastMessage = Date.now();
  for (;;) {
    const stream = stub[method](nextRequest(), metadata);
    const watchdog = setTimeout(() => stream.cancel(), SILENCE_MS);
    let failure = { code: grpc.status.UNAVAILABLE, message: "the end of the stream" };
    try {
      for await (const message of stream) {
        watchdog.refresh();
        lastMessage = Date.now();
        onMessage(message);
      }
    } catch (error) {
      failure = error;
    }
    clearTimeout(watchdog);
    await pauseOrThrow(method, failure, lastMessage);
  }
}

/** The member's execution reports, each once and in order. */
class Executions {
  seq = null; // everything up to here has been handled; null before the first message

  request() {
    return { start_seq: this.seq === null ? "0" : String(this.seq + 1n) };
  }

  apply(message) {
    for (const { exec_id, exec_type, cl_ord_id, leaves_qty, poss_dup } of message.reports) {
      if (poss_dup) continue; // a retry is reported too, although it changed nothing
      console.log("report", exec_id, exec_type, cl_ord_id, leaves_qty);
    }
    this.seq = BigInt(message.seq); // also of a heartbeat, and of the empty first message
  }
}

/** The displayed quantity at each price. Every new stream starts with a snapshot. */
class Book {
  seq = null;
  bids = new Map();
  asks = new Map();

  apply(message) {
    if (message.snapshot) {
      this.bids = new Map(message.book.bids.map(({ price, qty }) => [price, qty]));
      this.asks = new Map(message.book.asks.map(({ price, qty }) => [price, qty]));
    }
    for (const { side, price, qty } of message.updates) {
      const levels = side === "SIDE_BUY" ? this.bids : this.asks;
      if (qty === "0") levels.delete(price);
      else levels.set(price, qty);
    }
    this.seq = BigInt(message.seq);
  }

  print() {
    const descending = (levels) => [...levels].sort(([a], [b]) => Number(BigInt(b) - BigInt(a)));
    for (const [price, qty] of descending(this.asks)) console.log("ask", price, qty);
    for (const [price, qty] of descending(this.bids)) console.log("bid", price, qty);
  }
}

async function waitFor(streams, seq) {
  while (streams.some((stream) => stream.seq === null || stream.seq < seq)) await sleep(10);
}

/** Sends an order or a cancel, and returns its first report. */
async function command(orders, method, request) {
  const { reports } = await call(orders, method, request);
  const [report] = reports;
  console.log(`answer ${report.cl_ord_id} ${report.exec_type} ${report.text}`.trimEnd());
  return report;
}

/** Bids below the reference price and cancels the oldest bids. Returns the last exec_id. */
async function trade(orders, instrument, shouldPlace) {
  const run = randomUUID().slice(0, 8); // the ids must differ from those of earlier runs
  const open = [];
  let report = { exec_id: "0" };
  for (let n = 1; shouldPlace(n); n += 1) {
    const ticks = BigInt(1 + (n % PRICE_LEVELS));
    const order = {
      cl_ord_id: `${run}-${n}`,
      symbol: instrument.symbol,
      side: "SIDE_BUY",
      ord_type: "ORD_TYPE_LIMIT",
      order_qty: instrument.min_order_qty,
      price: String(BigInt(instrument.reference_price) - ticks * BigInt(instrument.tick_size)),
    };
    report = await command(orders, "SubmitOrder", { order });
    if (report.exec_type === "EXEC_TYPE_REJECTED") throw new Error(report.text);
    open.push(order.cl_ord_id);
    if (open.length > OPEN_BIDS) {
      // The cancel is rejected if the bid has been filled meanwhile.
      const oldest = open.shift();
      const cancel = { cl_ord_id: `${oldest}-cancel`, orig_cl_ord_id: oldest };
      report = await command(orders, "CancelOrder", { cancel });
    }
    await sleep(ORDER_PAUSE_MS);
  }
  return BigInt(report.exec_id);
}

async function main(symbol = "ABC", count = "5") {
  if (!/^\d+$/.test(count)) throw new Error(`ORDERS must be a whole number, not ${count}`);
  let last = Number(count) || Infinity;
  for (const signal of ["SIGINT", "SIGTERM"]) {
    process.once(signal, () => {
      last = 0;
    });
  }
  const { orders, marketData, referenceData } = await connect();
  const { instrument } = await call(referenceData, "GetInstrument", { symbol });

  const executions = new Executions();
  const book = new Book();
  follow(
    orders,
    "SubscribeExecutions",
    () => executions.request(),
    (message) => executions.apply(message),
  ).catch(fail);
  follow(
    marketData,
    "SubscribeOrderBook",
    () => ({ symbol }),
    (message) => book.apply(message),
  ).catch(fail);

  // Until the first message there is no position to resume from, so a report could be lost.
  await waitFor([executions, book], 0n);
  const lastExecId = await trade(orders, instrument, (n) => n <= last);
  await waitFor([executions, book], lastExecId);
  book.print();
}

function fail(error) {
  console.error(describe(error));
  process.exit(1);
}

await main(...process.argv.slice(2)).catch(fail);
process.stdout.write("", () => process.exit(0)); // the streams would keep the process alive
