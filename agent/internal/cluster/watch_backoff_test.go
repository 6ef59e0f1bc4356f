package cluster

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/backoff"
)

// loggedRetryDelay matches the delay of a list in the debug log.
var loggedRetryDelay = regexp.MustCompile(`msg="waiting to list again".* delay=(\S+)`)

func TestWatch_BacksOffIfEveryListLeadsToFailingWatch(t *testing.T) {
	t.Parallel()
	for name, namespaceCount := range map[string]int{"one namespace": 1, "one of two namespaces": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, proxy, broken, _ := newTwoNamespaceFixture(t)
			f.cluster.account.Namespaces = f.cluster.account.Namespaces[:namespaceCount]
			timing := &f.cluster.timing
			timing.retryDelay, timing.watchRecoveryDelay = 5*time.Millisecond, time.Hour
			proxy.configMapHandler = func(w http.ResponseWriter, r *http.Request) bool {
				if !isWatch(r.URL.Query()) || !strings.HasSuffix(r.URL.Path, broken+"/configmaps") {
					return false
				}
				status := failureStatus(500, "InternalError", "broken")
				_, _ = w.Write([]byte(`{"type":"ERROR","object":` + status + "}\n"))
				return true
			}

			f.run()
			f.eventually("the delay between lists has grown", func() bool {
				return slices.ContainsFunc(loggedRetryDelay.FindAllStringSubmatch(f.logs.String(), -1),
					func(match []string) bool {
						delay, err := time.ParseDuration(match[1])
						// With two namespaces, only the broken one may wait, because the other must stay watched.
						return err == nil && delay > 4*timing.retryDelay &&
							(namespaceCount == 1 || strings.Contains(match[0], "namespace="+broken))
					})
			})
		})
	}
}

func TestWatch_ResumesIdleWatchWithoutBackoff(t *testing.T) {
	t.Parallel()
	f, proxy := newCheckFixture(t)
	timing := &f.cluster.timing
	timing.maxRetryDelay, timing.watchRecoveryDelay = time.Hour, time.Millisecond
	// The watch ends without an event or a bookmark, as an idle watch of Events does.
	proxy.configMapHandler = func(w http.ResponseWriter, r *http.Request) bool {
		if !isWatch(r.URL.Query()) {
			return false
		}
		_ = http.NewResponseController(w).Flush()
		_ = backoff.Sleep(r.Context(), 30*time.Millisecond)
		return true
	}
	f.run()
	// With a growing backoff, these resumes would take several minutes.
	f.eventually("the watch has resumed often", func() bool {
		return f.cluster.stateForKind("configMap").snapshot().Resumes >= 15
	})
}
