package fakekube

import (
	"bufio"
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
)

// response writes one HTTP response and injects faults into it. Only one goroutine may use it.
type response struct {
	cluster    *Cluster
	ctx        context.Context
	connection net.Conn
	writer     http.ResponseWriter
	buffer     *bufio.Writer
	resource   Resource
	request    *request
	// fault is the active fault, or nil. objectsWritten counts the objects written since the fault became active.
	fault          *activeFault
	objectsWritten int
	ended          bool
}

func (c *Cluster) newResponse(w http.ResponseWriter, r *http.Request, resource Resource, req *request,
	connection net.Conn) *response {
	size := 32 << 10
	if req.verb == "watch" && resource.Plural != "pods" {
		size = 1 << 10 // A large fleet has tens of thousands of watches, and most are idle.
	}
	return &response{
		cluster:    c,
		ctx:        r.Context(),
		connection: connection,
		writer:     w,
		buffer:     bufio.NewWriterSize(w, size),
		resource:   resource,
		request:    req,
		fault:      c.faults.match(resource.Plural, req.verb, false),
	}
}

func (a *response) close() { a.flush() }

// injectInitialFault applies the delay and the error status of the fault. It reports whether the response has ended.
func (a *response) injectInitialFault() bool {
	if a.fault == nil {
		return false
	}
	if a.sleep(a.fault.Delay) {
		return true
	}
	if a.fault.Status == 0 {
		return false
	}
	retryAfterSeconds := int(a.fault.RetryAfter / time.Second)
	var err error
	switch a.fault.Status {
	case http.StatusForbidden:
		scope := "at the cluster scope"
		if a.request.namespace != "" {
			scope = `in the namespace "` + a.request.namespace + `"`
		}
		err = apierrors.NewForbidden(a.resource.groupResource(), a.request.name,
			errors.New(`User "fake" cannot `+a.request.verb+` resource "`+a.resource.Plural+`" in API group "`+
				a.resource.Group+`" `+scope))
	case http.StatusTooManyRequests:
		err = apierrors.NewTooManyRequests("too many requests, please try again later", retryAfterSeconds)
	case http.StatusGone:
		err = apierrors.NewResourceExpired(versionExpiredMessage)
	case http.StatusUnauthorized:
		err = unauthorizedError()
	default:
		err = apierrors.NewGenericServerResponse(a.fault.Status, a.request.verb, a.resource.groupResource(),
			a.request.name, "injected fault", retryAfterSeconds, true)
	}
	writeError(a.writer, err)
	a.ended = true
	return true
}

// sleep waits for d or until the fault is removed. It reports whether the request has ended.
func (a *response) sleep(d time.Duration) bool {
	if d <= 0 {
		return false
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return false
	case <-a.fault.removed:
		return false
	case <-a.ctx.Done():
		a.ended = true
		return true
	}
}

// writeSingleObject responds with one object.
func (a *response) writeSingleObject(status int, object []byte) error {
	a.writer.Header().Set("Content-Type", "application/json")
	a.writer.WriteHeader(status)
	a.writeItem(object)
	return nil
}

func (a *response) setContentType() { a.writer.Header().Set("Content-Type", "application/json") }

// writeRaw writes bytes that are not part of an object, such as the start of a list.
func (a *response) writeRaw(text []byte) {
	if !a.ended {
		_, _ = a.buffer.Write(text)
	}
}

// writeItem writes one object or event. It returns false if the response has ended.
func (a *response) writeItem(raw []byte) bool {
	if a.pollFaults() {
		return false
	}
	if a.fault != nil {
		if a.fault.ItemDelay > 0 {
			a.flush()
		}
		if a.sleep(a.fault.ItemDelay) || !a.injectBodyFault(raw) {
			return false
		}
		a.objectsWritten++
	}
	if _, err := a.buffer.Write(raw); err != nil {
		a.ended = true
	}
	return !a.ended && a.ctx.Err() == nil
}

// injectBodyFault breaks the body once enough objects have been written. It returns false if the response has ended.
func (a *response) injectBodyFault(next []byte) bool {
	if a.fault.Break == NoBreak || a.objectsWritten < a.fault.After {
		return true
	}
	half := next[:len(next)/2]
	switch a.fault.Break {
	case Stall:
		a.flush()
		select {
		case <-a.fault.removed:
			return true
		case <-a.ctx.Done():
		}
	case Truncate:
		a.writeRaw(half)
		a.flush()
	case Garble:
		a.writeRaw(half)
		a.writeRaw([]byte("\xff}{garbled\n"))
		a.flush()
	case Expire:
		a.writeRaw(errorEvent(apierrors.NewResourceExpired("too old resource version: 1 (2)")))
	case Fail:
		a.writeRaw(errorEvent(apierrors.NewInternalError(errors.New("injected fault"))))
	case UnknownEvent:
		a.writeRaw([]byte(`{"type":"RENAMED","object":{}}` + "\n"))
	case Abort, Reset:
		a.writeRaw(half)
		a.flush()
		a.ended = true
		if a.fault.Break == Reset && a.connection != nil {
			resetConnection(a.connection)
		}
		panic(http.ErrAbortHandler)
	}
	a.flush()
	a.ended = true
	return false
}

// pollFaults applies faults that were injected after a watch started. It reports whether the response has ended.
func (a *response) pollFaults() bool {
	if a.ended || a.ctx.Err() != nil {
		return true
	}
	if a.fault == nil && a.request.verb == "watch" {
		a.fault, a.objectsWritten = a.cluster.faults.match(a.resource.Plural, a.request.verb, true), 0
		// Faults other than Stall take effect without waiting for an event.
		if a.fault != nil && a.fault.Break != Stall && !a.injectBodyFault([]byte(`{"type":"MODI`)) {
			return true
		}
	}
	return false
}

// faultAdded returns a channel that is closed when another fault is injected.
func (a *response) faultAdded() <-chan struct{} { return a.cluster.faults.addedChan() }

func (a *response) flush() {
	if a.ended && a.buffer.Buffered() == 0 {
		return
	}
	_ = a.buffer.Flush()
	_ = http.NewResponseController(a.writer).Flush()
}

func toUID(uid string) types.UID { return types.UID(uid) }
