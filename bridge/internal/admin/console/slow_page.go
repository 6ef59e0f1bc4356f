package console

import (
	"bytes"
	"fmt"
	"net/http"
	"regexp"
	"time"
)

// This file serves pages that take minutes to compute, such as the drift of a thousand clusters. The console stores no
// state, so it cannot return a job for the browser to poll. Instead, it sends the top of the page with a waiting
// message, keeps the response active, and appends the result.

const (
	// waitingMessageDelay is how long a page can take before the browser gets the waiting message.
	waitingMessageDelay = time.Second
	// keepAliveInterval is shorter than the idle timeouts of common proxies and load balancers.
	keepAliveInterval = 10 * time.Second
)

// mainTagPattern matches the start tag of the layout's main element.
var mainTagPattern = regexp.MustCompile(`<main[^>]*>`)

// waitingPage is the template data for the waiting message.
type waitingPage struct{ Heading, Message string }

// whileWaiting calls work. If work is slow, the browser meanwhile shows the page p with a message, and the next page
// that the handler renders replaces the message. whileWaiting reports whether it has sent the message. If so, the
// handler can no longer set a status code or redirect. work must not write the response.
func (c *Console) whileWaiting(req *pageRequest, p page, message string, work func()) (isSent bool) {
	p.Body, p.DisableAutoRefresh = waitingPage{p.Title, message}, true
	done := make(chan struct{})
	sent := make(chan bool)
	go func() { sent <- c.sendWaitingMessage(req, p, done) }()
	defer func() { // Also stop the sender if work panics.
		close(done)
		if isSent = <-sent; isSent {
			req.w = &remainderWriter{ResponseWriter: req.w}
		}
	}()
	work()
	return isSent
}

// sendWaitingMessage sends the top of a page, and then white space until done is closed. It reports whether it has sent
// anything.
func (c *Console) sendWaitingMessage(req *pageRequest, p page, done <-chan struct{}) bool {
	select {
	case <-done:
		return false
	case <-time.After(waitingMessageDelay):
	}
	buffer := &pageBuffer{header: req.w.Header()}
	if err := c.render(&pageRequest{Request: req.Request, w: buffer, user: req.user}, http.StatusOK, "waiting",
		p); err != nil {
		c.opts.Log.Error("failed to render console page", "error", err)
		return false
	}
	top, rest := cutAfterMainTag(buffer.Bytes())
	message, _, _ := bytes.Cut(rest, []byte("</main>"))
	req.w.Header().Set("X-Accel-Buffering", "no") // NGINX would hold the response until it is complete.
	chunk := fmt.Appendf(nil, `%s<div class="waiting">%s</div>`, top, message)
	for ; ; chunk = []byte("\n") {
		// Ignore errors. If the browser has disconnected, the request's context ends the work.
		_, _ = req.w.Write(chunk)
		_ = http.NewResponseController(req.w).Flush()
		select {
		case <-done:
			return true
		case <-time.After(keepAliveInterval):
		}
	}
}

// cutAfterMainTag splits a page after the start tag of its main element.
func cutAfterMainTag(content []byte) (top, rest []byte) {
	end := 0
	if match := mainTagPattern.FindIndex(content); match != nil {
		end = match[1]
	}
	return content[:end], content[end:]
}

// pageBuffer is an http.ResponseWriter that keeps a page in memory.
type pageBuffer struct {
	bytes.Buffer

	header http.Header
}

func (b *pageBuffer) Header() http.Header { return b.header }
func (*pageBuffer) WriteHeader(int)       {}

// remainderWriter completes a response whose top has been sent. It expects a whole page in one write.
type remainderWriter struct{ http.ResponseWriter }

func (*remainderWriter) WriteHeader(int) {}

func (w *remainderWriter) Write(content []byte) (int, error) {
	top, rest := cutAfterMainTag(content)
	n, err := w.ResponseWriter.Write(rest)
	return len(top) + n, err
}
