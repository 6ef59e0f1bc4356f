package console

import "net/http"

// maxConcurrentFleetPages limits the pages that hold lists of all accounts or agents while their other sections load.
// A second page would spend its sectionLoadTimeout in the admin API's queue whenever the database is slow.
const maxConcurrentFleetPages = 1

// limitConcurrency queues the requests for a page that lists the fleet.
func (c *Console) limitConcurrency(handler func(*pageRequest) error) func(*pageRequest) error {
	return func(req *pageRequest) error {
		release, err := c.fleetPages.Acquire(req.Context())
		if err != nil {
			return err
		}
		defer release()
		req.w = releasingWriter{ResponseWriter: req.w, release: release}
		return handler(req)
	}
}

// releasingWriter frees a page's slot before the page is sent, so that a slow browser does not delay other users.
type releasingWriter struct {
	http.ResponseWriter

	release func()
}

func (w releasingWriter) WriteHeader(status int) {
	w.release()
	w.ResponseWriter.WriteHeader(status)
}
