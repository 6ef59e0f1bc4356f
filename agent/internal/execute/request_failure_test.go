package execute

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// sampleReads and sampleChanges succeed in a namespace from newSampleNamespace.
var (
	sampleReads = map[string]step{
		"get":             get("cm", "cm"),
		"get by names":    getByNames(nil, "cm/cm", "deploy/web"),
		"list":            list("cm,deploy", "", ""),
		"tables":          list("cm,deploy", "", "").asTable(),
		"tables by names": getByNames(nil, "cm/cm", "deploy/web").asTable(),
		"logs":            logs("web", "--all-containers"),
		"history":         rolloutHistory("deploy", "web", 0),
	}
	sampleChanges = map[string]step{
		"apply":              apply(changedConfigMap + secretManifest),
		"server-side apply":  apply(changedConfigMap+secretManifest, "--server-side", "--force-conflicts"),
		"create":             create(secretManifest+pod("other"), ""),
		"replace":            replace(changedConfigMap + deployment("web", "i:2", 1, "")),
		"patch":              patch("cm", "cm", "merge", `{"data":{"k":"w"}}`, false),
		"scale":              scaleTo("deploy", "web", 2),
		"conditional scale":  scaleTo("deploy", "web", 2, "--current-replicas=1"),
		"pause":              rolloutStep("pause", "deploy", "web"),
		"restart":            rolloutStep("restart", "deploy", "web"),
		"delete":             del("cm", "cm", "", "--wait=false", "--ignore-not-found=true"),
		"delete by selector": del("cm", "", "a=b", "--wait=false"),
	}
)

func (s step) asTable() step {
	return step{op: func(namespace string) *linkv1.Operation {
		op := s.op(namespace)
		op.GetList().Table = true
		return op
	}}
}

func (f *diagnoseFixture) newSampleNamespace() string {
	const runningPod = `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"web"},
"spec":{"nodeName":"node","containers":[{"name":"a","image":"i"},{"name":"b","image":"i"}]}}`
	namespace := fmt.Sprint("sample-", envCount.Add(1))
	f.intercept = nil
	f.create("", namespaceManifest(namespace))
	f.create(namespace, configMap+deployment("web", "i:1", 1, "")+runningPod)
	return namespace
}

// interceptRequest handles the request with the given index of each later run, and forwards the other requests.
func (f *diagnoseFixture) interceptRequest(index int, handle watchInterceptor) {
	f.intercept = func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		if len(f.requests)-1 == index {
			return handle(next, r)
		}
		return next.RoundTrip(r)
	}
}

// forEachRequest runs s once for each of its requests, which fails with fault.
func (f *diagnoseFixture) forEachRequest(s step, fault watchInterceptor, check func(index int, o *linkv1.Outcome)) {
	f.t.Helper()
	f.mustRun(s.op(f.newSampleNamespace()))
	for index := range len(f.requests) {
		op := s.op(f.newSampleNamespace())
		f.interceptRequest(index, fault)
		outcome, _ := f.run(op)
		check(index, outcome)
	}
}

func reportsInjectedFault(outcome *linkv1.Outcome) bool {
	return slices.ContainsFunc(outcome.GetFailures(), func(failure *linkv1.Failure) bool {
		return strings.Contains(failure.GetMessage(), injectedFault)
	})
}

// interruptResponse forwards a request, and loses the connection in the middle of the response.
func interruptResponse(next http.RoundTripper, r *http.Request) (*http.Response, error) {
	response, err := next.RoundTrip(r)
	if err == nil {
		response.Body = io.NopCloser(
			io.MultiReader(io.LimitReader(response.Body, 10), iotest.ErrReader(errors.New(injectedFault))))
	}
	return response, err
}

func TestRead_FailsIfAnyRequestFails(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		for name, s := range sampleReads {
			for _, fault := range []watchInterceptor{respondForbidden, respondServerError, interruptResponse} {
				f.forEachRequest(s, fault, func(index int, outcome *linkv1.Outcome) {
					if !reportsInjectedFault(outcome) {
						t.Errorf("%s: got %v after request %d of %q failed", name, outcome, index, f.permissions())
					}
				})
			}
		}
	})
}

func TestChange_FailsIfAnyRequiredRequestFails(t *testing.T) {
	optionalReads := map[string][]string{
		"apply":             {"get namespaces"},                         // It only explains a missing resource.
		"server-side apply": {"get configmaps", "get secrets"},          // They look for a previous field manager.
		"replace":           {"get configmaps", "get deployments.apps"}, // kubectl then replaces unconditionally.
	}
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		for name, s := range sampleChanges {
			for _, fault := range []watchInterceptor{respondBadRequest, interruptResponse} {
				f.forEachRequest(s, fault, func(index int, outcome *linkv1.Outcome) {
					isOptional := slices.Contains(optionalReads[name], f.permissions()[index])
					if !isOptional && !reportsInjectedFault(outcome) {
						t.Errorf("%s: got %v after request %d of %q failed", name, outcome, index, f.permissions())
					}
				})
			}
		}
	})
}

// A write can take effect despite a server error.
func TestChange_RepeatsOnlyReadsAfterServerError(t *testing.T) {
	invariant.AtMostOnce(t)
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		for name, s := range sampleChanges {
			f.forEachRequest(s, respondServerError, func(index int, outcome *linkv1.Outcome) {
				permissions := f.permissions()
				isRead := f.requests[index].Method == http.MethodGet
				isRepeated := slices.Contains(permissions[index+1:], permissions[index])
				if isRepeated != isRead || hasSucceeded(outcome) != isRead {
					t.Errorf("%s: got %v after request %d of %q failed", name, outcome, index, permissions)
				}
			})
		}
	})
}

// An interrupted write would have an unknown outcome.
func TestRun_AppliesRequestTimeoutOnlyToShortReads(t *testing.T) {
	respondSlowly := func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		select {
		case <-time.After(2 * time.Minute):
			return next.RoundTrip(r)
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		for name, s := range sampleReads {
			op := s.op(f.newSampleNamespace())
			f.intercept = respondSlowly
			if outcome, _ := f.run(op); hasSucceeded(outcome) != (name == "logs") {
				t.Errorf("%s: got %v", name, outcome)
			}
		}
		for _, s := range sampleChanges {
			op := s.op(f.newSampleNamespace())
			f.intercept = respondSlowly
			f.mustRun(op)
		}
	})
}

// flakyWriter fails only the write with the index failAt.
type flakyWriter struct{ writes, failAt int }

func (w *flakyWriter) Write(p []byte) (int, error) {
	w.writes++
	if w.writes-1 == w.failAt {
		return 0, errors.New(injectedFault)
	}
	return len(p), nil
}

func TestRun_FailsIfAnyOutputIsLost(t *testing.T) {
	steps := map[string]step{}
	for _, name := range []string{"get", "get by names", "list", "tables", "tables by names", "logs"} {
		steps[name] = sampleReads[name]
	}
	for _, name := range []string{"apply", "create", "replace"} {
		steps[name] = sampleChanges[name]
	}
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		for name, s := range steps {
			complete := &flakyWriter{failAt: -1}
			f.Run(t.Context(), s.op(f.newSampleNamespace()), complete)
			for index := range complete.writes {
				outcome := f.Run(t.Context(), s.op(f.newSampleNamespace()), &flakyWriter{failAt: index})
				if !reportsInjectedFault(outcome) {
					t.Errorf("%s: got %v after write %d failed", name, outcome, index)
				}
			}
		}
	})
}

func TestList_FailsUnlessEveryPageIsComplete(t *testing.T) {
	firstPage := respondOK(`{"metadata":{"continue":"more"},"items":[{"metadata":{"name":"a"}}]}`)
	for name, secondPage := range map[string]watchInterceptor{
		"expired":   respondError(http.StatusGone, metav1.StatusReasonExpired, injectedFault),
		"truncated": respondOK(`{"items":[{"metadata":{"name":"b"}}`),
		"malformed": respondOK(`<html>`),
		"overflow":  respondOK(`{"items":[{"size":1e999}]}`),
	} {
		for i, s := range []step{list("cm", "", ""), list("cm", "", "").asTable(), del("cm", "", "a=b")} {
			t.Run(fmt.Sprint(name, i), func(t *testing.T) {
				runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
					f.script(firstPage, secondPage)
					if outcome, _ := f.run(s.op("default")); hasSucceeded(outcome) {
						t.Errorf("got %v", outcome)
					}
				})
			})
		}
	}
}

func TestWrite_LimitsRetriesAfterConflicts(t *testing.T) {
	const pinned = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"cm","resourceVersion":"1"}}`
	everyAttempt := slices.Repeat([]watchInterceptor{forward, respondConflict}, maxConflictRetries+1)
	for name, c := range map[string]struct {
		change    step
		responses []watchInterceptor
	}{
		"apply":                        {apply(changedConfigMap), everyAttempt},
		"replace":                      {replace(changedConfigMap), everyAttempt},
		"replace with resourceVersion": {replace(pinned), []watchInterceptor{respondConflict}},
	} {
		t.Run(name, func(t *testing.T) {
			runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
				f.create("default", configMap)
				f.script(c.responses...)
				if outcome, _ := f.run(c.change.op("default")); failureReason(outcome) != metav1.StatusReasonConflict {
					t.Errorf("got %v, want a conflict", outcome)
				}
			})
		})
	}
}

func TestWrite_ReportsValidationErrorWithoutDetails(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		f.script(respondError(http.StatusUnprocessableEntity, metav1.StatusReasonInvalid, injectedFault))
		if outcome, _ := f.run(create(configMap, "").op("default")); !reportsInjectedFault(outcome) {
			t.Errorf("got %v", outcome)
		}
	})
}
