package cluster

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// newFaultFixture returns a fixture with five ConfigMaps behind a faultProxy.
func newFaultFixture(t *testing.T) (*fixture, *faultProxy) {
	t.Helper()
	kubeconfig := controlPlaneKubeconfig(t)
	m, useProxy := startFaultProxy(t, kubeconfig)
	f := newFixture(t, kubeconfig, useProxy)
	m.namespace = f.namespace
	f.createNamespace()
	for i := range 5 {
		f.create(f.namespace, configMap(fmt.Sprintf("cm-%d", i)))
	}
	return f, m
}

func (f *fixture) listCount() (n int) {
	f.sink.withLock(func() { n = f.sink.beginCounts["configMap"] })
	return n
}

// waitForSync waits until ConfigMaps are live and complete, and the account has no problem.
func (f *fixture) waitForSync() {
	f.t.Helper()
	f.eventually("the kind is live and complete", func() bool {
		return f.sink.isLive("configMap") && len(f.sink.paths("configMap", f.namespace)) >= 5
	})
	f.eventually("no problem is left, and no kind was dropped", func() (healthy bool) {
		f.sink.withLock(func() { healthy = f.sink.facts.GetProblem() == "" && len(f.sink.dropReasons) == 0 })
		return healthy
	})
}

const expiredStatus = `{"kind":"Status","apiVersion":"v1","status":"Failure","message":"The provided continue parameter is too old","reason":"Expired","code":410}`

func TestList_RestartsWhenContinueTokenExpires(t *testing.T) {
	t.Parallel()
	f, m := newFaultFixture(t)
	m.stubResponses(2, isContinuation, fixedResponse(http.StatusGone, expiredStatus))
	f.run()
	f.waitForSync()
	if n := f.listCount(); n != 3 {
		t.Errorf("listed %d times, want two failed lists and one complete list", n)
	}
	if first := m.queries(isFirstPage); len(first) != 3 {
		t.Errorf("%d first pages: %v", len(first), first)
	}
}

func TestWatch_RelistsWhenVersionExpires(t *testing.T) {
	t.Parallel()
	for name, response := range map[string]struct {
		status int
		body   string
	}{
		"as the response":      {http.StatusGone, expiredStatus},
		"as an event":          {http.StatusOK, `{"type":"ERROR","object":` + expiredStatus + `}`},
		"as an event, by code": {http.StatusOK, `{"type":"ERROR","object":{"kind":"Status","code":410}}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, m := newFaultFixture(t)
			m.stubResponses(1, isWatch, fixedResponse(response.status, response.body))
			f.run()
			f.eventually("it is listed twice", func() bool { return f.listCount() == 2 })
			f.waitForSync()
			f.create(f.namespace, configMap("later"))
			f.eventually("the watch delivers new resources", func() bool {
				return f.sink.object("configMap", f.namespace+"/later") != nil
			})
		})
	}
}

func TestWatch_ResumesAfterErrorsThenRelists(t *testing.T) {
	t.Parallel()
	for name, body := range map[string]string{
		"an error event":       `{"type":"ERROR","object":{"kind":"Status","code":500,"reason":"InternalError","message":"etcdserver: leader changed"}}`,
		"an undecodable error": `{"type":"ERROR","object":[]}`,
		"nonsense":             `<html>bad gateway</html>`,
		"half an event":        `{"type":"ADDED","object":{"metadata":`,
		"nothing":              ``,
		"an unknown event":     `{"type":"SOMETHING","object":{"metadata":{"name":"x","namespace":"y"},"kind":"ConfigMap","apiVersion":"v1"}}`,
		"an event of no type":  `{"object":null}`,
		"an object that isn't": `{"type":"ADDED","object":5}{"type":"MODIFIED","object":null}{"type":"DELETED","object":{"metadata":{}}}`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, m := newFaultFixture(t)
			m.stubResponses(2, isWatch, fixedResponse(http.StatusOK, body))
			f.run()
			f.eventually("the third watch runs", func() bool { return len(m.queries(isWatch)) >= 3 })
			f.waitForSync()
			f.create(f.namespace, configMap("later"))
			f.eventually("the watch delivers new resources", func() bool {
				return f.sink.object("configMap", f.namespace+"/later") != nil
			})
			watches := m.queries(isWatch)
			if f.listCount() != 1 || watches[0].Get("resourceVersion") != watches[2].Get("resourceVersion") {
				t.Errorf("listed %d times, watches %v", f.listCount(), watches)
			}
			if strings.HasPrefix(name, "an object") {
				if k := f.cluster.Status().Kinds; k[0].UndecodableCount == 0 {
					t.Errorf("nothing was counted as skipped: %+v", k)
				}
			}
		})
	}
	t.Run("persistent server errors", func(t *testing.T) {
		t.Parallel()
		f, m := newFaultFixture(t)
		m.stubResponses(maxConsecutiveServerErrors, isWatch,
			fixedResponse(http.StatusOK, `{"type":"ERROR","object":{"kind":"Status","code":500,"reason":"InternalError"}}`))
		f.run()
		f.eventually("it is listed again", func() bool { return f.listCount() == 2 })
		f.waitForSync()
	})
}

func TestWatch_ResumesFromBookmark(t *testing.T) {
	t.Parallel()
	f, m := newFaultFixture(t)
	list, err := f.resourceClient(f.namespace, "ConfigMap").List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	bookmark := list.GetResourceVersion()
	m.stubResponses(1, isWatch,
		fixedResponse(http.StatusOK,
			`{"type":"BOOKMARK","object":{"kind":"ConfigMap","apiVersion":"v1","metadata":{"resourceVersion":"`+
				bookmark+`"}}}`))
	f.run()
	f.eventually("the next watch runs", func() bool { return len(m.queries(isWatch)) == 2 })
	f.waitForSync()
	watches := m.queries(isWatch)
	if watches[0].Get("allowWatchBookmarks") != "true" || watches[1].Get("resourceVersion") != bookmark ||
		f.listCount() != 1 {
		t.Errorf("bookmark %s, listed %d times, watches %v", bookmark, f.listCount(), watches)
	}
}

func TestDenial_DropsOnlyIndividuallyForbiddenKind(t *testing.T) {
	t.Parallel()
	const forbidden = `{"kind":"Status","apiVersion":"v1","status":"Failure","message":"roles are gone","reason":"Forbidden","code":403}`
	matchAll := func(string) bool { return true }
	for name, c := range map[string]struct {
		refused func(path string) bool
		body    string
		// dropped is the expected drop reason. problem is the expected account problem if the resources stay cached.
		dropped, problem string
	}{
		"one kind": {func(path string) bool {
			return strings.HasSuffix(path, "/configmaps")
		}, forbidden, "roles are gone", ""},
		"every kind":                 {matchAll, forbidden, "", "now denies access to every cached kind"},
		"everything, by a gateway":   {matchAll, `<html>sign in</html>`, "", "is not responding"},
		"everything, by its own API": {matchAll, `{"error":"access_denied"}`, "", "is not responding"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, m := newFaultFixture(t)
			f.run()
			f.waitForSync()
			f.eventually("namespaces are known", func() (known bool) {
				f.sink.withLock(func() { known = len(f.sink.facts.GetNamespaces()) > 0 })
				return known
			})
			m.rejectPaths(c.refused, http.StatusForbidden, c.body)
			start := time.Now()
			m.closeConnections()
			if c.dropped != "" {
				f.eventually("the kind is dropped", func() bool {
					return strings.Contains(f.dropReason("configMap"), c.dropped)
				})
				return
			}
			f.eventually("the account reports the problem past the grace period", func() (reported bool) {
				f.sink.withLock(func() { reported = strings.Contains(f.sink.facts.GetProblem(), c.problem) })
				return reported && time.Since(start) > 4*f.cluster.timing.denialGracePeriod
			})
			if n := len(f.sink.paths("configMap", f.namespace)); n < 5 || f.dropReason("configMap") != "" {
				t.Errorf("%d objects are left, dropped: %q", n, f.dropReason("configMap"))
			}
			m.pathHandler.Store(nil)
			f.waitForSync()
		})
	}
}

func TestList_FailureDoesNotEmptyCache(t *testing.T) {
	t.Parallel()
	for name, response := range map[string]struct {
		status int
		body   string
	}{
		"a page that ends early": {http.StatusOK,
			`{"kind":"ConfigMapList","metadata":{"resourceVersion":"7"},"items":[`},
		"no resource version": {http.StatusOK, `{"kind":"ConfigMapList","items":[]}`},
		"an error": {http.StatusInternalServerError,
			`{"kind":"Status","code":500,"reason":"InternalError"}`},
		"too many requests": {http.StatusTooManyRequests,
			`{"kind":"Status","code":429,"reason":"TooManyRequests"}`},
		"not a Kubernetes response": {http.StatusOK, `<html></html>`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, m := newFaultFixture(t)
			f.run()
			f.waitForSync()
			// Fail all lists, and expire the watch to force a relist.
			m.stubResponses(-1, func(q url.Values) bool {
				return isFirstPage(q) || isWatch(q)
			}, func(q url.Values) (int, string) {
				if isWatch(q) {
					return http.StatusGone, expiredStatus
				}
				return response.status, response.body
			})
			m.closeConnections()
			f.eventually("lists have failed", func() bool { return len(m.queries(isFirstPage)) >= 3 })
			if n := len(f.sink.paths("configMap", f.namespace)); n < 5 {
				t.Errorf("%d objects are left", n)
			}
			f.sink.withLock(func() {
				if len(f.sink.dropReasons) > 0 {
					t.Error(f.sink.dropReasons)
				}
			})
			m.stubResponses(0, isFirstPage, nil)
			f.waitForSync()
		})
	}
}
