package failover

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

// callStats summarizes the outcomes that were reported to callers.
type callStats struct {
	succeeded, notStarted, unknown int
	// misreported counts the creations that were reported as successful but did not happen, or the reverse.
	misreported int
	slowest     time.Duration
}

// runCallers runs eight callers that create uniquely named ConfigMaps through the given bridges until ctx is done. It
// then compares the reported outcomes with the clusters.
func (b *bench) runCallers(ctx context.Context, bridges ...int) (result callStats) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	reported := map[string]bool{} // whether the creation succeeded, by account and name
	b.callRound++
	for caller := range 8 {
		wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				account := b.clusters[(caller*61+n*7)%len(b.clusters)].Name
				name := fmt.Sprintf("call-%d-%d-%d", b.callRound, caller, n)
				began := time.Now()
				_, text, code, err := b.kubectl(context.WithoutCancel(ctx), bridges[caller%len(bridges)], account,
					"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: "+name+", namespace: team-0}\n", "create", "-o",
					"json", "-f", "-")
				mu.Lock()
				result.slowest = max(result.slowest, time.Since(began))
				switch {
				case err == nil && code == 0:
					result.succeeded++
					reported[account+"/"+name] = true
				case err == nil && strings.Contains(text, "outcome unknown"):
					result.unknown++
				case err == nil && (strings.Contains(text, "was not started") ||
					strings.Contains(text, "is not known")), err != nil &&
					strings.Contains(err.Error(), "connection refused"):
					result.notStarted++
					reported[account+"/"+name] = false
				default:
					result.unknown++
				}
				if err == nil && code != 0 {
					b.Logf("bridge %d, %s, after %s: %s (%v)", bridges[caller%len(bridges)], account,
						time.Since(began).Round(time.Millisecond), strings.TrimSpace(text), err)
				}
				mu.Unlock()
				_ = backoff.Sleep(ctx, b.callInterval)
			}
		})
	}
	wg.Wait()
	result.misreported = b.countMisreported(context.WithoutCancel(ctx), bridges[0], reported)
	return result
}

// countMisreported counts the creations that were reported as successful but did not happen, or the reverse.
func (b *bench) countMisreported(ctx context.Context, bridge int, reported map[string]bool) (n int) {
	exists := map[string]bool{}
	for _, c := range b.clusters {
		var list struct {
			Items []struct{ Metadata struct{ Name string } }
		}
		text, _, _, err := b.kubectl(ctx, bridge, c.Name, "", "--namespace=team-0", "-o", "json", "get", "configMap")
		if err == nil {
			err = json.Unmarshal([]byte(text), &list)
		}
		if err != nil {
			b.Logf("%s cannot be listed, and counts as empty: %v", c.Name, err)
		}
		for _, o := range list.Items {
			exists[c.Name+"/"+o.Metadata.Name] = true
		}
	}
	for key, done := range reported {
		if exists[key] != done {
			n++
		}
	}
	return n
}

func (b *bench) recordCalls(c callStats) {
	b.Record(measurement.Measurement{
		Description: fmt.Sprintf("operations meanwhile: %d done, %d not begun, %d of which nobody knows; the slowest", c.succeeded,
			c.notStarted, c.unknown),
		Value: c.slowest.Seconds(),
		Unit:  "s",
	})
	b.Record(measurement.Measurement{
		Description: "… of which it was told something else than what happened",
		Value:       float64(c.misreported),
		Target:      "0",
		Met:         measurement.AtMost(float64(c.misreported), 0),
	})
}

// kubectl runs a command in the same way as the Clouddriver plugin.
func (b *bench) kubectl(ctx context.Context, bridge int, account, stdin string, argv ...string) (stdout,
	stderr string, code int32, err error) {
	ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
	defer cancel()
	target := b.env.Bridges[bridge]
	secret, err := os.ReadFile(target.PluginSecretFile)
	if err != nil {
		return "", "", 0, err
	}
	client := clouddriverv1connect.NewClouddriverServiceClient(http.DefaultClient, target.Plugin,
		connect.WithProtoJSON())
	request := connect.NewRequest(&clouddriverv1.ExecuteRequest{
		Account:   account,
		Arguments: argv,
		Stdin:     []byte(stdin),
		TimeoutMs: 60_000,
	})
	request.Header().Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
	stream, err := client.Execute(ctx, request)
	if err != nil {
		return "", "", 0, err
	}
	defer func() { _ = stream.Close() }()
	code = -1
	var out, text strings.Builder
	for stream.Receive() {
		out.Write(stream.Msg().GetStdout())
		text.Write(stream.Msg().GetStderr())
		if e := stream.Msg().GetExit(); e != nil {
			code = e.GetCode()
		}
	}
	return out.String(), text.String(), code, stream.Err()
}
