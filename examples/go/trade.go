// A complete trading client on a stock gRPC library. It places and cancels bids, keeps the order
// book and follows its executions, and loses or doubles nothing when a node fails.
// Usage: ./make-client && build/trade [SYMBOL] [ORDERS]
// docs/tutorials/grpc-client.md explains each step, and the variables that it reads.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	_ "embed"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	_ "google.golang.org/grpc/health" // turns on the health checks of the service config
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"

	api "lockstep/exchange/api/v1"
)

const (
	deadline    = 1500 * time.Millisecond // of one attempt
	silence     = 2500 * time.Millisecond // a live stream sends a message every second
	pause       = 50 * time.Millisecond   // between attempts, and between orders
	giveUp      = 30 * time.Second
	openBids    = 3
	priceLevels = 5
)

//go:embed service_config.json
var serviceConfig string

// OutOfRange comes from a follower that has not reached our position yet. Libraries also report
// a broken connection as Canceled, Internal or Unknown.
var retryable = map[codes.Code]bool{
	codes.Unavailable: true, codes.DeadlineExceeded: true, codes.ResourceExhausted: true,
	codes.OutOfRange: true, codes.Canceled: true, codes.Internal: true, codes.Unknown: true,
}

// channel leads to all nodes. grpc-go pings at most every 10 s, too rarely to drop a hung node in
// time. So silence replaces the channel, and the new one uses only nodes that answer.
var channel atomic.Pointer[grpc.ClientConn]

func replace(old *grpc.ClientConn) {
	unused := dial()
	if channel.CompareAndSwap(old, unused) { // unless another attempt was quicker
		unused = old
	}
	check(unused.Close()) // ends its calls and streams
}

func dial() *grpc.ClientConn {
	var state resolver.State
	for _, node := range strings.Split(env("ENDPOINTS", "127.0.0.1:7001,127.0.0.1:7002"), ",") {
		host, _, _ := strings.Cut(node, ":") // the name that its certificate must have
		state.Addresses = append(state.Addresses, resolver.Address{Addr: node, ServerName: host})
	}
	nodes := manual.NewBuilderWithScheme("nodes")
	nodes.InitialState(state)
	delays := backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 2, MaxDelay: time.Second / 2}
	return must(grpc.Dial("nodes:///lockstep", security(), grpc.WithResolvers(nodes),
		grpc.WithDefaultServiceConfig(serviceConfig),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: delays, MinConnectTimeout: 2 * time.Second})))
}

func security() grpc.DialOption {
	if os.Getenv("CA_FILE") == "" {
		return grpc.WithInsecure()
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(os.Getenv("CA_FILE")))) {
		log.Fatalln("CA_FILE holds no PEM certificate")
	}
	if file := os.Getenv("CERT_FILE"); file != "" {
		config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(file, os.Getenv("KEY_FILE")))}
	}
	return grpc.WithTransportCredentials(credentials.NewTLS(config))
}

// An attempt is one call, or one stream until it fails.
type attempt struct {
	ctx     context.Context
	channel *grpc.ClientConn
	trailer grpc.CallOption
	alive   func() // a stream calls this for each message
}

// retry repeats an attempt until it succeeds, and abandons one that is silent for `limit`.
func retry(name string, limit time.Duration, try func(attempt) error) {
	identity := metadata.Pairs("lockstep-member", env("MEMBER", "alice"))
	if key := os.Getenv("API_KEY"); key != "" {
		identity = metadata.Pairs("authorization", "Bearer "+key)
	}
	identity.Set("lockstep-heartbeat", "1")
	ctx := metadata.NewOutgoingContext(context.Background(), identity)
	lastSuccess := time.Now()
	for {
		var trailer metadata.MD
		current := channel.Load()
		watchdog := time.AfterFunc(limit, func() { replace(current) })
		err := try(attempt{ctx, current, grpc.Trailer(&trailer), func() {
			watchdog.Reset(limit)
			lastSuccess = time.Now()
		}})
		watchdog.Stop()
		if err == nil {
			return
		}
		reason := trailer.Get("lockstep-reason")
		if !retryable[status.Code(err)] || time.Since(lastSuccess) > giveUp {
			log.Fatalln(name, reason, err)
		}
		log.Println("retrying", name, "after", reason, err)
		time.Sleep(pause)
	}
}

// receive handles the messages of a stream until it fails.
func receive[M any](a attempt, stream interface{ Recv() (M, error) }, err error, handle func(M)) error {
	for err == nil {
		var message M
		if message, err = stream.Recv(); err == nil {
			a.alive()
			view.Lock()
			handle(message)
			view.Unlock()
		}
	}
	return err
}

// view is what the streams have delivered. A position is the next seq wanted, and 0 at first.
var view struct {
	sync.Mutex
	nextReport, nextBook uint64
	bids, asks           map[int64]int64 // the displayed quantity at each price
}

func applyExecutions(message *api.SubscribeExecutionsResponse) {
	for _, report := range message.Reports {
		if !report.PossDup { // a retry is reported too, although it changed nothing
			fmt.Println("report", report.ExecId, report.ExecType, report.ClOrdId, report.LeavesQty)
		}
	}
	view.nextReport = message.Seq + 1 // also of a heartbeat, and of the empty first message
}

func applyBook(message *api.SubscribeOrderBookResponse) {
	if message.Snapshot { // every new stream starts with one
		view.bids = byPrice(message.Book.Bids)
		view.asks = byPrice(message.Book.Asks)
	}
	for _, level := range message.Updates {
		levels := view.asks
		if level.Side == api.Side_SIDE_BUY {
			levels = view.bids
		}
		levels[level.Price] = level.Qty
		if level.Qty == 0 {
			delete(levels, level.Price)
		}
	}
	view.nextBook = message.Seq + 1
}

func byPrice(levels []*api.PriceLevel) map[int64]int64 {
	quantities := map[int64]int64{}
	for _, level := range levels {
		quantities[level.Price] = level.Qty
	}
	return quantities
}

// lockViewAt waits until both streams have delivered `seq`, and returns with the view locked.
func lockViewAt(seq uint64) {
	for view.Lock(); view.nextReport <= seq || view.nextBook <= seq; view.Lock() {
		view.Unlock()
		time.Sleep(pause)
	}
}

func printLevels(word string, levels map[int64]int64) {
	var prices []int64
	for price := range levels {
		prices = append(prices, price)
	}
	sort.Slice(prices, func(i, j int) bool { return prices[i] > prices[j] })
	for _, price := range prices {
		fmt.Println(word, price, levels[price])
	}
}

type answer interface{ GetReports() []*api.ExecutionReport }

// command sends an order or a cancel until it is answered. Its cl_ord_id makes it take effect once.
func command(name string, send func(attempt, api.OrderServiceClient) (answer, error)) *api.ExecutionReport {
	var response answer
	retry(name, deadline, func(a attempt) (err error) {
		response, err = send(a, api.NewOrderServiceClient(a.channel))
		return err
	})
	report := response.GetReports()[0]
	fmt.Println(strings.TrimSpace(fmt.Sprintln("answer", report.ClOrdId, report.ExecType, report.Text)))
	return report
}

// trade bids below the reference price and cancels the oldest bids. It returns the last exec_id.
func trade(stop context.Context, instrument *api.Instrument, count uint64) uint64 {
	run := strconv.FormatInt(time.Now().UnixNano(), 36) // the ids must differ from earlier runs'
	id := func(n uint64) string { return fmt.Sprintf("%s-%d", run, n) }
	var report *api.ExecutionReport
	for n := uint64(1); stop.Err() == nil && (count == 0 || n <= count); n++ {
		order := &api.NewOrder{
			ClOrdId: id(n), Symbol: instrument.Symbol, OrderQty: instrument.MinOrderQty,
			Side: api.Side_SIDE_BUY, OrdType: api.OrdType_ORD_TYPE_LIMIT,
			Price: instrument.ReferencePrice - int64(1+n%priceLevels)*instrument.TickSize,
		}
		report = command("SubmitOrder", func(a attempt, orders api.OrderServiceClient) (answer, error) {
			return orders.SubmitOrder(a.ctx, &api.SubmitOrderRequest{Order: order}, a.trailer)
		})
		if report.ExecType == api.ExecType_EXEC_TYPE_REJECTED {
			log.Fatalln(report.Text)
		}
		if n > openBids { // the cancel is rejected if the bid has been filled meanwhile
			cancel := &api.CancelOrder{ClOrdId: id(n-openBids) + "-cancel", OrigClOrdId: id(n - openBids)}
			report = command("CancelOrder", func(a attempt, orders api.OrderServiceClient) (answer, error) {
				return orders.CancelOrder(a.ctx, &api.CancelOrderRequest{Cancel: cancel}, a.trailer)
			})
		}
		time.Sleep(pause)
	}
	return report.GetExecId()
}

func main() {
	words := []string{"ABC", "5"}
	copy(words, os.Args[1:])
	symbol := words[0]
	count := must(strconv.ParseUint(words[1], 10, 64))
	channel.Store(dial())
	var found *api.GetInstrumentResponse
	retry("GetInstrument", deadline, func(a attempt) (err error) {
		request := &api.GetInstrumentRequest{Symbol: symbol}
		found, err = api.NewReferenceDataServiceClient(a.channel).GetInstrument(a.ctx, request, a.trailer)
		return err
	})
	go retry("SubscribeExecutions", silence, func(a attempt) error {
		request := &api.SubscribeExecutionsRequest{StartSeq: view.nextReport}
		stream, err := api.NewOrderServiceClient(a.channel).SubscribeExecutions(a.ctx, request, a.trailer)
		return receive[*api.SubscribeExecutionsResponse](a, stream, err, applyExecutions)
	})
	go retry("SubscribeOrderBook", silence, func(a attempt) error {
		request := &api.SubscribeOrderBookRequest{Symbol: symbol}
		stream, err := api.NewMarketDataServiceClient(a.channel).SubscribeOrderBook(a.ctx, request, a.trailer)
		return receive[*api.SubscribeOrderBookResponse](a, stream, err, applyBook)
	})
	lockViewAt(0) // until the first message there is no position to resume from
	view.Unlock()
	stop, release := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer release()
	lockViewAt(trade(stop, found.Instrument, count))
	printLevels("ask", view.asks)
	printLevels("bid", view.bids)
}

func env(name, otherwise string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	return otherwise
}

func check(err error) {
	if err != nil {
		log.Fatalln(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
