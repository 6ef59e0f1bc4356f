package failover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

// outcome is the result of a write as reported to the caller.
type outcome int

const (
	outcomeSucceeded  outcome = iota + 1
	outcomeNotStarted         // the operation did not start
	outcomeUnknown            // the operation may have been applied
)

func (o outcome) String() string {
	return [...]string{outcomeSucceeded: "done", outcomeNotStarted: "nothing was changed", outcomeUnknown: "unknown"}[o]
}

// operation records one request of a caller. Each operation creates a Service with a generated name, so that a
// duplicate execution is visible.
type operation struct {
	id, account string
	bridge      int
	outcome     outcome
	message     string
	duration    time.Duration
}

// load is the traffic that runs during a fault.
type load struct {
	install   *install
	startedAt time.Time
	// firstID sorts before the IDs of all operations of this load.
	firstID string
	stop    context.CancelFunc
	wg      sync.WaitGroup

	mu         sync.Mutex
	operations []operation
	changes    int
}

var idCounter struct {
	sync.Mutex

	n int
}

// nextID returns a unique ID that sorts after all earlier IDs of the same kind.
func nextID(kind string) string {
	idCounter.Lock()
	defer idCounter.Unlock()
	idCounter.n++
	return fmt.Sprintf("%s%05d", kind, idCounter.n)
}

// fullRatePeriod is how long callers send at the full rate. A longer fault is waiting for a process to start, which
// needs the CPU.
const fullRatePeriod = 15 * time.Second

// startLoad changes resources directly in the cluster ten times per second, and starts callers that run operations back
// to back on each of the given bridges.
func (i *install) startLoad(ctx context.Context, bridges ...int) *load {
	ctx, stop := context.WithCancel(ctx)
	l := &load{install: i, startedAt: time.Now(), firstID: nextID("op"), stop: stop}
	l.wg.Go(func() { l.patchServices(ctx) })
	for n, bridge := range bridges {
		for c := range 2 {
			l.wg.Go(func() {
				for next := c + n; ctx.Err() == nil; next++ {
					l.runOperation(ctx, bridge, accounts[next%len(accounts)])
				}
			})
		}
	}
	return l
}

// finish stops the load, waits for pending responses and returns all operations.
func (l *load) finish() []operation {
	l.stop()
	l.wg.Wait()
	return l.operations
}

func (l *load) patchServices(ctx context.Context) {
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		patch := fmt.Sprintf(`{"metadata":{"labels":{"turn":"t%d"}}}`, n)
		if _, err := l.install.kube.CoreV1().Services(namespace).Patch(ctx, fmt.Sprintf("watched-s%02d", n%numWatched),
			types.MergePatchType, []byte(patch), metav1.PatchOptions{}); err == nil {
			l.mu.Lock()
			l.changes++
			l.mu.Unlock()
		}
	}
}

// runOperation runs one operation. It waits for the response even if the load stops in the meantime.
func (l *load) runOperation(ctx context.Context, bridge int, account string) {
	o := operation{id: nextID("op"), account: account, bridge: bridge}
	start := time.Now()
	o.outcome, o.message = l.install.create(context.WithoutCancel(ctx), bridge, account, o.id)
	o.duration = time.Since(start)
	l.mu.Lock()
	l.operations = append(l.operations, o)
	l.mu.Unlock()
	pause := 100 * time.Millisecond
	switch {
	case time.Since(l.startedAt) > fullRatePeriod:
		pause = time.Second
	case o.outcome != outcomeSucceeded:
		pause = 500 * time.Millisecond // a stopped bridge fails immediately
	}
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
}

// create creates a Service through a bridge as Clouddriver's plugin would, and returns the outcome and its message.
func (i *install) create(ctx context.Context, bridge int, account, id string) (outcome, string) {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	b := i.Bridges[bridge]
	secret, err := os.ReadFile(b.PluginSecretFile)
	if err != nil {
		return outcomeNotStarted, err.Error()
	}
	manifest := fmt.Sprintf(
		"apiVersion: v1\nkind: Service\nmetadata: {generateName: op-, namespace: %s, labels: {op: %s}}\nspec: {clusterIP: None, ports: [{port: 80}]}\n", namespace, id)
	client := clouddriverv1connect.NewClouddriverServiceClient(http.DefaultClient, b.Plugin, connect.WithProtoJSON())
	request := connect.NewRequest(&clouddriverv1.ExecuteRequest{Account: account, Arguments: []string{"create", "-o",
		"json", "-f", "-"}, Stdin: []byte(manifest), TimeoutMs: 40_000, User: "ada", Execution: id})
	request.Header().Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
	stream, err := client.Execute(ctx, request)
	if err != nil {
		return classifyError(err)
	}
	defer func() { _ = stream.Close() }()
	var stderr strings.Builder
	code := int32(-1)
	for stream.Receive() {
		m := stream.Msg()
		stderr.Write(m.GetStderr())
		if e := m.GetExit(); e != nil {
			code = e.GetCode()
		}
	}
	switch text := stderr.String(); {
	case stream.Err() != nil:
		return classifyError(stream.Err())
	case code < 0:
		return outcomeUnknown, io.ErrUnexpectedEOF.Error()
	case code == 0:
		return outcomeSucceeded, text
	case strings.Contains(text, "nothing was changed"):
		return outcomeNotStarted, text
	default:
		return outcomeUnknown, text
	}
}

// classifyError returns the outcome of a call that ended without a response. If the connection was refused, the
// operation did not start.
func classifyError(err error) (outcome, string) {
	var e *connect.Error
	if errors.As(err, &e) && strings.Contains(e.Message(), "connection refused") {
		return outcomeNotStarted, e.Message()
	}
	return outcomeUnknown, err.Error()
}
