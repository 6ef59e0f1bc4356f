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

// outcome is what a caller was told of a change.
type outcome int

const (
	outcomeSucceeded  outcome = iota + 1
	outcomeNotStarted         // it did not begin
	outcomeUnknown            // nobody knows
)

func (o outcome) String() string {
	return [...]string{outcomeSucceeded: "done", outcomeNotStarted: "nothing was changed", outcomeUnknown: "unknown"}[o]
}

// operation is one that a caller asked for. It creates a service with a name that the API server makes, so that doing
// it twice shows.
type operation struct {
	id, account string
	bridge      int
	outcome     outcome
	message     string
	duration    time.Duration
}

// load is what goes on while something breaks.
type load struct {
	install   *install
	startedAt time.Time
	// first comes before the ids of its operations.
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

// nextID is another one each time, and later in the alphabet than those of its kind before.
func nextID(kind string) string {
	idCounter.Lock()
	defer idCounter.Unlock()
	idCounter.n++
	return fmt.Sprintf("%s%05d", kind, idCounter.n)
}

// dense is how long callers ask as fast as they can. What takes longer waits for a process to start, which needs the
// cores.
const fullRatePeriod = 15 * time.Second

// begin changes objects behind Clouddriver's back ten times a second, and has callers at each of the given bridges do
// one operation after the other.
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

// end stops what goes on and waits for its answers.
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

// operate has one operation done. Its answer is waited for even if the load ends meanwhile.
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
		pause = 500 * time.Millisecond // a bridge that is away answers at once
	}
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
}

// create asks a bridge as Clouddriver's plugin does, and tells what it was told.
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

// broken is a call that ended without an answer: a bridge that could not be dialled was not asked.
func classifyError(err error) (outcome, string) {
	var e *connect.Error
	if errors.As(err, &e) && strings.Contains(e.Message(), "connection refused") {
		return outcomeNotStarted, e.Message()
	}
	return outcomeUnknown, err.Error()
}
