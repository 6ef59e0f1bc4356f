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

// meddled is a bench with five config maps behind a meddler.
func meddled(t *testing.T) (*bench, *meddler) {
	t.Helper()
	m, through := meddle(t, plane(t))
	b := prepare(t, plane(t), through)
	b.makeNamespace()
	for i := range 5 {
		b.make(b.namespace, configMap(fmt.Sprintf("cm-%d", i)))
	}
	return b, m
}

func (b *bench) begins() (n int) {
	b.sink.get(func() { n = b.sink.begins["configMap"] })
	return n
}

// complete waits until the kind is live and has all its objects, and the account is called well.
func (b *bench) complete() {
	b.t.Helper()
	b.eventually("the kind is live and complete", func() bool {
		return b.sink.isLive("configMap") && len(b.sink.paths("configMap", b.namespace)) >= 5
	})
	b.eventually("no problem is left, and no kind was dropped", func() (well bool) {
		b.sink.get(func() { well = b.sink.facts.GetProblem() == "" && len(b.sink.dropped) == 0 })
		return well
	})
}

const expiredStatus = `{"kind":"Status","apiVersion":"v1","status":"Failure","message":"The provided continue parameter is too old","reason":"Expired","code":410}`

func TestAListingWhoseContinuationHasExpiredBeginsAnew(t *testing.T) {
	b, m := meddled(t)
	m.instead(2, isLater, always(http.StatusGone, expiredStatus))
	b.run()
	b.complete()
	if n := b.begins(); n != 3 {
		t.Errorf("listed %d times, want two failed lists and one complete list", n)
	}
	if first := m.queries(isFirst); len(first) != 3 {
		t.Errorf("%d first pages: %v", len(first), first)
	}
}

func TestAWatchThatExpiresIsListedAgainWhicheverWayItIsSaid(t *testing.T) {
	for way, answer := range map[string]struct {
		status int
		body   string
	}{
		"as the response":      {http.StatusGone, expiredStatus},
		"as an event":          {http.StatusOK, `{"type":"ERROR","object":` + expiredStatus + `}`},
		"as an event, by code": {http.StatusOK, `{"type":"ERROR","object":{"kind":"Status","code":410}}`},
	} {
		t.Run(way, func(t *testing.T) {
			b, m := meddled(t)
			m.instead(1, isWatch, always(answer.status, answer.body))
			b.run()
			b.eventually("it is listed twice", func() bool { return b.begins() == 2 })
			b.complete()
			b.make(b.namespace, configMap("later"))
			b.eventually("the watch delivers new resources", func() bool {
				return b.sink.object("configMap", b.namespace+"/later") != nil
			})
		})
	}
}

func TestErrorsOfAWatchAreResumedAFewTimesAndThenTheKindIsListed(t *testing.T) {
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
			b, m := meddled(t)
			m.instead(2, isWatch, always(http.StatusOK, body))
			b.run()
			b.eventually("the third watch runs", func() bool { return len(m.queries(isWatch)) >= 3 })
			b.complete()
			b.make(b.namespace, configMap("later"))
			b.eventually("the watch delivers new resources", func() bool {
				return b.sink.object("configMap", b.namespace+"/later") != nil
			})
			watches := m.queries(isWatch)
			if b.begins() != 1 || watches[0].Get("resourceVersion") != watches[2].Get("resourceVersion") {
				t.Errorf("listed %d times, watches %v", b.begins(), watches)
			}
			if strings.HasPrefix(name, "an object") {
				if k := b.cluster.Status().Kinds; k[0].Skipped == 0 {
					t.Errorf("nothing was counted as skipped: %+v", k)
				}
			}
		})
	}
	t.Run("persistent server errors", func(t *testing.T) {
		b, m := meddled(t)
		m.instead(maxServerErrors, isWatch,
			always(http.StatusOK, `{"type":"ERROR","object":{"kind":"Status","code":500,"reason":"InternalError"}}`))
		b.run()
		b.eventually("it is listed again", func() bool { return b.begins() == 2 })
		b.complete()
	})
}

func TestABookmarkMovesAWatchOnSoThatItSurvivesACompaction(t *testing.T) {
	b, m := meddled(t)
	list, err := b.in(b.namespace, "ConfigMap").List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	bookmark := list.GetResourceVersion()
	m.instead(1, isWatch,
		always(http.StatusOK,
			`{"type":"BOOKMARK","object":{"kind":"ConfigMap","apiVersion":"v1","metadata":{"resourceVersion":"`+
				bookmark+`"}}}`))
	b.run()
	b.eventually("the next watch runs", func() bool { return len(m.queries(isWatch)) == 2 })
	b.complete()
	watches := m.queries(isWatch)
	if watches[0].Get("allowWatchBookmarks") != "true" || watches[1].Get("resourceVersion") != bookmark ||
		b.begins() != 1 {
		t.Errorf("bookmark %s, listed %d times, watches %v", bookmark, b.begins(), watches)
	}
}

func TestOnlyAKindThatIsForbiddenByItselfIsEmptied(t *testing.T) {
	const forbidden = `{"kind":"Status","apiVersion":"v1","status":"Failure","message":"roles are gone","reason":"Forbidden","code":403}`
	anything := func(string) bool { return true }
	for name, c := range map[string]struct {
		refused func(path string) bool
		body    string
		// dropped is why the kind is not shown, problem what is said of the account whose objects stay.
		dropped, problem string
	}{
		"one kind": {func(path string) bool {
			return strings.HasSuffix(path, "/configmaps")
		}, forbidden, "roles are gone", ""},
		"every kind":                 {anything, forbidden, "", "now denies access to every cached kind"},
		"everything, by a gateway":   {anything, `<html>sign in</html>`, "", "is not responding"},
		"everything, by its own API": {anything, `{"error":"access_denied"}`, "", "is not responding"},
	} {
		t.Run(name, func(t *testing.T) {
			b, m := meddled(t)
			b.run()
			b.complete()
			b.eventually("namespaces are known", func() (known bool) {
				b.sink.get(func() { known = len(b.sink.facts.GetNamespaces()) > 0 })
				return known
			})
			m.refuse(c.refused, http.StatusForbidden, c.body)
			began := time.Now()
			m.cut()
			if c.dropped != "" {
				b.eventually("the kind is dropped", func() bool {
					return strings.Contains(b.reason("configMap"), c.dropped)
				})
				return
			}
			b.eventually("the account reports the problem past the grace period", func() (said bool) {
				b.sink.get(func() { said = strings.Contains(b.sink.facts.GetProblem(), c.problem) })
				return said && time.Since(began) > 4*b.cluster.timing.denialGracePeriod
			})
			if n := len(b.sink.paths("configMap", b.namespace)); n < 5 || b.reason("configMap") != "" {
				t.Errorf("%d objects are left, dropped: %q", n, b.reason("configMap"))
			}
			m.gate.Store(nil)
			b.complete()
		})
	}
}

func TestAListingThatFailsOnTheWayIsNotTakenForAnEmptyOne(t *testing.T) {
	for name, answer := range map[string]struct {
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
			b, m := meddled(t)
			b.run()
			b.complete()
			// From now on lists fail, and a watch that expires asks for one.
			m.instead(-1, func(q url.Values) bool {
				return isFirst(q) || isWatch(q)
			}, func(q url.Values) (int, string) {
				if isWatch(q) {
					return http.StatusGone, expiredStatus
				}
				return answer.status, answer.body
			})
			m.cut()
			b.eventually("lists have failed", func() bool { return len(m.queries(isFirst)) >= 3 })
			if n := len(b.sink.paths("configMap", b.namespace)); n < 5 {
				t.Errorf("%d objects are left", n)
			}
			b.sink.get(func() {
				if len(b.sink.dropped) > 0 {
					t.Error(b.sink.dropped)
				}
			})
			m.instead(0, isFirst, nil)
			b.complete()
		})
	}
}
