package robustness

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// accountSlots is an agent's default limit of concurrent log reads in one account.
	accountSlots = 64
	// stalledReaders also fills a part of the account's queue.
	stalledReaders = accountSlots + 6
)

// endlessLogs serves container logs that continue until hasEnded is set.
type endlessLogs struct {
	hasEnded            atomic.Bool
	requests, sentBytes atomic.Int64
}

// ServeHTTP implements http.Handler.
func (l *endlessLogs) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	l.requests.Add(1)
	lines := bytes.Repeat([]byte("a line of a long log\n"), 1000)
	for {
		n, err := w.Write(lines)
		l.sentBytes.Add(int64(n))
		if err != nil || l.hasEnded.Load() {
			return
		}
	}
}

// The readers use both bridges, so one half of them is relayed.
func TestWrites_SucceedBesideStalledReaders(t *testing.T) {
	invariant.AtMostOnce(t)
	h := &history{install: newInstall(t), startedAt: time.Now()}
	h.awaitServing(t)
	account := accountNames()[0]
	logs := &h.apis[account].logs

	var readers sync.WaitGroup
	var receivedBytes atomic.Int64
	resumed := make(chan struct{})
	resume := sync.OnceFunc(func() {
		logs.hasEnded.Store(true)
		close(resumed)
		readers.Wait()
	})
	defer resume()
	for n := range stalledReaders {
		readers.Go(func() {
			size, err := readLogAfter(t.Context(), resumed, h.bridges[n%bridgeCount], account)
			if err != nil {
				t.Errorf("reader %d: %v", n, err)
			}
			receivedBytes.Add(size)
		})
	}
	logs.awaitBackpressure(t)

	h.runEveryStep(t)
	h.checkOperations(t)
	h.checkCache(t, "beside stalled readers")

	resume()
	if received, sent := receivedBytes.Load(), logs.sentBytes.Load(); received != sent {
		t.Errorf("the readers received %d of %d bytes", received, sent)
	}
}

// awaitBackpressure waits until the readers use all slots, and every buffer on their way is full.
func (l *endlessLogs) awaitBackpressure(t *testing.T) {
	t.Helper()
	previous := int64(0)
	await(t, "full buffers", func(context.Context) error {
		sent := l.sentBytes.Load()
		isFlowing := sent != previous
		previous = sent
		if requests := l.requests.Load(); requests < accountSlots || isFlowing {
			return fmt.Errorf("%d logs have sent %d bytes so far", requests, sent)
		}
		return nil
	})
}

// readLogAfter requests a log as the plugin does, but reads the response only after resumed is closed. It returns the
// size of the log.
func readLogAfter(ctx context.Context, resumed <-chan struct{}, bridge testenv.Bridge,
	account string) (size int64, err error) {
	secret, err := os.ReadFile(bridge.PluginSecretFile)
	if err != nil {
		return 0, err
	}
	arguments := []string{"--namespace=" + account, "logs", deploymentKind + "/" + steadyName, "--all-containers=true"}
	request := connect.NewRequest(&clouddriverv1.ExecuteRequest{Account: account, Arguments: arguments})
	request.Header().Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
	httpClient := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	client := clouddriverv1connect.NewClouddriverServiceClient(httpClient, bridge.Plugin,
		connect.WithProtoJSON(), connect.WithAcceptCompression("gzip", nil, nil))
	stream, err := client.Execute(ctx, request)
	if err != nil {
		return 0, err
	}
	defer stream.Close()

	<-resumed
	var stderr []byte
	for stream.Receive() {
		size += int64(len(stream.Msg().GetStdout()))
		stderr = append(stderr, stream.Msg().GetStderr()...)
		if exit := stream.Msg().GetExit(); exit.GetCode() != 0 {
			return size, fmt.Errorf("exit code %d: %s", exit.GetCode(), stderr)
		}
	}
	return size, stream.Err()
}
