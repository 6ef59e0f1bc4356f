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

	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/internal/backoff"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
)

// calls is what callers were told.
type calls struct {
	done, nothing, unknown int
	// lies are creations that were told to be done and are not there, or the other way round.
	lies    int
	slowest time.Duration
}

// call has eight callers at the given bridges create config maps, each under a name of its own, until ctx ends; then it
// compares what they were told with what is there.
func (b *bench) call(ctx context.Context, bridges ...int) (result calls) {
	var mu sync.Mutex
	var all sync.WaitGroup
	told := map[string]bool{} // by account and name: it was done
	b.serial++
	for caller := range 8 {
		all.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				account := b.clusters[(caller*61+n*7)%len(b.clusters)].Name
				name := fmt.Sprintf("call-%d-%d-%d", b.serial, caller, n)
				began := time.Now()
				_, text, code, err := b.kubectl(context.WithoutCancel(ctx), bridges[caller%len(bridges)], account,
					"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: "+name+", namespace: team-0}\n", "create", "-o",
					"json", "-f", "-")
				mu.Lock()
				result.slowest = max(result.slowest, time.Since(began))
				switch {
				case err == nil && code == 0:
					result.done++
					told[account+"/"+name] = true
				case err == nil && strings.Contains(text, "outcome unknown"):
					result.unknown++
				case err == nil && (strings.Contains(text, "nothing was changed") ||
					strings.Contains(text, "is not known")), err != nil &&
					strings.Contains(err.Error(), "connection refused"):
					result.nothing++
					told[account+"/"+name] = false
				default:
					result.unknown++
				}
				if err == nil && code != 0 {
					b.Tell("bridge %d, %s, after %s: %s (%v)", bridges[caller%len(bridges)], account,
						time.Since(began).Round(time.Millisecond), strings.TrimSpace(text), err)
				}
				mu.Unlock()
				_ = backoff.Sleep(ctx, b.callers)
			}
		})
	}
	all.Wait()
	result.lies = b.lies(context.WithoutCancel(ctx), bridges[0], told)
	return result
}

// lies counts the creations that were told to be done and are not there, and the other way round.
func (b *bench) lies(ctx context.Context, bridge int, told map[string]bool) (n int) {
	there := map[string]bool{}
	for _, c := range b.clusters {
		var list struct {
			Items []struct{ Metadata struct{ Name string } }
		}
		text, _, _, err := b.kubectl(ctx, bridge, c.Name, "", "--namespace=team-0", "-o", "json", "get", "configMap")
		if err == nil {
			err = json.Unmarshal([]byte(text), &list)
		}
		if err != nil {
			b.Tell("%s cannot be listed, and counts as empty: %v", c.Name, err)
		}
		for _, o := range list.Items {
			there[c.Name+"/"+o.Metadata.Name] = true
		}
	}
	for key, done := range told {
		if there[key] != done {
			n++
		}
	}
	return n
}

func (b *bench) noteCalls(c calls) {
	b.Note(figure.Line{
		What: fmt.Sprintf("operations meanwhile: %d done, %d not begun, %d of which nobody knows; the slowest", c.done,
			c.nothing, c.unknown),
		Value: c.slowest.Seconds(),
		Unit:  "s",
	})
	b.Note(figure.Line{
		What:   "… of which it was told something else than what happened",
		Value:  float64(c.lies),
		Wanted: "0",
		Met:    figure.AtMost(float64(c.lies), 0),
	})
}

// kubectl runs a command as Clouddriver's plugin does.
func (b *bench) kubectl(ctx context.Context, bridge int, account, stdin string, argv ...string) (stdout,
	stderr string, code int32, err error) {
	ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
	defer cancel()
	at := b.env.Bridges[bridge]
	secret, err := os.ReadFile(at.PluginSecretFile)
	if err != nil {
		return "", "", 0, err
	}
	client := clouddriverv1connect.NewClouddriverServiceClient(http.DefaultClient, at.Plugin, connect.WithProtoJSON())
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
