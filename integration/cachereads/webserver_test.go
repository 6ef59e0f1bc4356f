package cachereads

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

const workerThreads = 4

// limitWebServer gives Clouddriver few worker threads, which wait long for the body of a request.
func limitWebServer(config map[string]any) {
	config["server"].(map[string]any)["tomcat"] = map[string]any{"connection-timeout": "10m",
		"threads": map[string]any{"max": workerThreads, "min-spare": 1}, "max-threads": workerThreads}
}

// occupyWebServer sends each worker thread a request whose body never arrives.
func (f *fixture) occupyWebServer(t *testing.T) {
	for range workerThreads {
		conn, err := net.Dial("tcp", strings.TrimPrefix(f.env.Clouddrivers[0].URL, "http://"))
		must.NoError(t, err)
		f.stalledRequests = append(f.stalledRequests, conn)

		_, err = fmt.Fprint(conn, "POST /kubernetes/ops HTTP/1.1\r\nHost: localhost\r\n",
			"Content-Type: application/json\r\nContent-Length: 2\r\n\r\n")
		must.NoError(t, err)
	}
}

func (f *fixture) releaseWebServer(t *testing.T) {
	for _, conn := range f.stalledRequests {
		must.NoError(t, conn.Close())
	}
	f.stalledRequests = nil
}
