package metrics

import (
	"iter"
	"net/http"
	"time"

	"github.com/klauspost/compress/gzhttp"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"golang.org/x/sync/semaphore"
)

const (
	// maxAgentScrapes limits the concurrent scrapes of the agents' metrics.
	maxAgentScrapes = 2
	// agentScrapeTimeout keeps a client that has stopped reading from blocking other scrapes.
	agentScrapeTimeout = time.Minute
)

// newAgentsHandler serves the agents' metrics one family at a time. promhttp would first collect all families, which
// takes hundreds of megabytes for thousands of agents.
func newAgentsHandler(families iter.Seq[*dto.MetricFamily]) http.Handler {
	scrapes := semaphore.NewWeighted(maxAgentScrapes)
	return gzhttp.GzipHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !scrapes.TryAcquire(1) {
			http.Error(w, "too many concurrent scrapes; retry later", http.StatusServiceUnavailable)
			return
		}
		defer scrapes.Release(1)
		// An error means that the connection is closed, which the first write reports too.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(agentScrapeTimeout))

		format := expfmt.NegotiateAccept(r.Header, expfmt.DefaultAcceptedFormats()...)
		w.Header().Set("Content-Type", string(format))
		encoder := expfmt.NewEncoder(w, format)
		for family := range families {
			if err := encoder.Encode(family); err != nil {
				panic(http.ErrAbortHandler) // A partial response must not look complete.
			}
		}
	}))
}
