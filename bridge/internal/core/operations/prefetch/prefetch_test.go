package prefetch_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const orcaPollInterval = 5 * time.Second

func TestDeployTask_OverlapsReads(t *testing.T) {
	withStage(t, "15 reads take one round trip", func(s *fakeStage) {
		s.sendHint(nil)
		for i := range 5 {
			s.expectResult("configMap -n shop", true)
			s.expectResult("secret -n shop", true)
			s.expectResult(fmt.Sprint("-n shop replicaSet app-", i), true)
		}
		s.expectCost(cost{operations: 7, roundTrips: 1})
	})
	withStage(t, "a first release without versions lists nothing", func(s *fakeStage) {
		s.outcome.Failures = []*linkv1.Failure{{Reason: "NotFound"}}
		s.sendHint(new(false))
		s.expectResult("replicaSet app-0 -n shop", true)
		s.expectResult("replicaSet app-1 -n shop", true)
		s.expectCost(cost{operations: 5, roundTrips: 1})
	})
	withStage(t, "expired results are read again", func(s *fakeStage) {
		s.sendHint(nil)
		s.expectResult("secret -n shop", true)
		s.sleep(2 * time.Second)
		s.expectResult("secret -n shop", true)
		s.expectCost(cost{operations: 7, roundTrips: 1})
	})
	withStage(t, "a command before the hint does not prevent them", func(s *fakeStage) {
		s.expectResult("secret -n shop", false)
		s.sendHint(nil)
		s.expectResult("secret -n shop", true)
	})
	withStage(t, "an unexpected repetition discards the older results", func(s *fakeStage) {
		s.sendHint(nil)
		s.expectResult("replicaSet app-0 -n shop", true)
		s.sleep(0)
		s.expectResult("replicaSet app-0 -n shop", false)
		s.expectResult("secret -n shop", true)
		s.expectCost(cost{operations: 6, roundTrips: 1})
	})
	withStage(t, "similar reads get no result", func(s *fakeStage) {
		s.sendHint(nil)
		s.expectResult("secret -n shop", true)
		for _, arguments := range []string{"secret", "secret -n other", "secret -n shop -l a=b", "secret -n shop -A",
			"secret,pod -n shop", "secret app-0 -n shop", "secret.example.com -n shop"} {
			s.expectResult(arguments, false)
		}
	})
}

func TestDeployTask_WithholdsResults(t *testing.T) {
	for name, change := range map[string]func(s *fakeStage){
		"after a write":         func(s *fakeStage) { s.writeVersion = "next" },
		"if writes are unknown": func(s *fakeStage) { s.versionErr = errors.New("unreachable") },
		"from another user":     func(s *fakeStage) { s.caller.User = "bob" },
		"from another task":     func(s *fakeStage) { s.caller.Execution = "execution:stage:6" },
		"from another account":  func(s *fakeStage) { s.account = "staging" },
		"from an idle task":     func(s *fakeStage) { s.sleep(time.Minute) },
	} {
		withStage(t, name, func(s *fakeStage) {
			s.sendHint(nil)
			s.expectResult("secret -n shop", true)
			change(s)
			s.expectResult("secret -n shop", false)
			s.expectResult("configMap -n shop", false)
		})
	}
}

func TestDeployTask_PrefetchesNothing(t *testing.T) {
	for name, prepare := range map[string]func(s *fakeStage){
		"outside a pipeline":       func(s *fakeStage) { s.caller.Execution = "" },
		"without a prefetcher":     func(s *fakeStage) { s.prefetcher = nil },
		"for a single read":        func(s *fakeStage) { s.objects = s.objects[1:2] },
		"without spare operations": func(s *fakeStage) { s.maxOperations = 1 },
		"if the task is too large": func(s *fakeStage) { s.caller.User = strings.Repeat("u", 16<<20) },
		"if there are too many tasks": func(s *fakeStage) {
			for i := range 4096 {
				s.prefetcher.DeployTask(s.callerContext(), fmt.Sprint(i), &clouddriverv1.DeployHint{})
			}
		},
		"after a task's first 256 reads": func(s *fakeStage) {
			for i := range 256 {
				s.objects = slices.Insert(s.objects, 0, kube.Ref{Kind: "secret", Namespace: fmt.Sprint(i)})
			}
		},
	} {
		withStage(t, name, func(s *fakeStage) {
			prepare(s)
			s.sendHint(nil)
			s.expectResult("secret -n shop", false)
			s.expectCost(cost{})
		})
	}
}

func TestDeployTask_DoesNotKeepOrRepeatFailures(t *testing.T) {
	for name, fail := range map[string]func(s *fakeStage){
		"forbidden":   func(s *fakeStage) { s.outcome.Failures = []*linkv1.Failure{{Reason: "Forbidden"}} },
		"missing API": func(s *fakeStage) { s.outcome.Failures = []*linkv1.Failure{{Reason: "NotFound"}} },
		"unknown":     func(s *fakeStage) { s.outcome.State = linkv1.Outcome_STATE_UNKNOWN },
		"too large":   func(s *fakeStage) { s.paddingBytes = 4 << 20 },
		"too slow":    func(s *fakeStage) { s.delay = time.Hour },
	} {
		withStage(t, name, func(s *fakeStage) {
			fail(s)
			s.sendHint(nil)
			s.expectResult("secret -n shop", false)
			s.sleep(0)
			s.expectResult("configMap -n shop", false)
			s.expectCost(cost{})
		})
	}
}

func TestStatusTask_OverlapsReads(t *testing.T) {
	withStage(t, "each poll takes one round trip and omits stable objects", func(s *fakeStage) {
		s.readyAt = time.Now().Add(time.Hour)
		pending := s.poll(s.objects, 0)
		s.expectCost(cost{operations: 20, roundTrips: 1})
		for range 20 {
			s.sleep(orcaPollInterval)
			pending = s.poll(pending, 0)
			s.expectCost(cost{operations: 5, roundTrips: 1})
		}
	})
	withStage(t, "the remaining objects are read again after a hold", func(s *fakeStage) {
		s.readyAt = time.Now().Add(2 * roundTrip)
		pending := s.poll(s.objects[:4], time.Minute)
		pending = append(pending, s.poll(s.objects[4:], 0)...)
		if len(pending) > 0 {
			s.t.Errorf("still pending: %v", pending)
		}
		s.expectCost(cost{operations: 20 + 1 + 16, roundTrips: 3})
	})
	withStage(t, "a concurrent write is not hidden by a stable result", func(s *fakeStage) {
		s.poll(s.objects[:1], 0)
		s.writeVersion = "next"
		s.readyAt = time.Now().Add(time.Hour)
		if pending := s.poll(s.objects[1:], 0); len(pending) != 5 {
			s.t.Errorf("pending: %v, want all ReplicaSets", pending)
		}
	})
	withStage(t, "manifests without a namespace match only the namespace of their objects", func(s *fakeStage) {
		requested := slices.Clone(s.objects)
		for i := range s.objects {
			s.objects[i].Namespace = ""
		}
		requested[7].Namespace = "other"
		s.poll(requested, 0)
		s.expectCost(cost{operations: 21, roundTrips: 2})
	})
	withStage(t, "a failed read of a manifest without a namespace is repeated", func(s *fakeStage) {
		requested := s.objects[0]
		s.objects[0].Namespace = ""
		s.outcome.Failures = []*linkv1.Failure{{Reason: "Forbidden"}}
		s.isPending(requested, 0)
		s.expectCost(cost{operations: 21, roundTrips: 2})
	})
	withStage(t, "only a task of Orca has expected reads", func(s *fakeStage) {
		for _, execution := range []string{"", "execution", "execution:stage"} {
			s.caller.Execution = execution
			if s.prefetcher.StatusTask(s.callerContext(), s.account) != nil {
				s.t.Errorf("the caller with the execution %q has a task", execution)
			}
		}
	})
	withStage(t, "reads continue without the database", func(s *fakeStage) {
		s.historyErr = errors.New("unavailable")
		s.poll(s.objects, 0)
		s.expectCost(cost{operations: 20, roundTrips: 20})
	})
}

func TestStatusTask_IsBounded(t *testing.T) {
	withStage(t, "by half of the account's operations", func(s *fakeStage) {
		s.maxOperations = 10
		s.poll(s.objects, 0)
		s.expectCost(cost{operations: 20, roundTrips: 4})
	})
	withStage(t, "by memory, which expired results free", func(s *fakeStage) {
		s.paddingBytes = 1 << 20
		for i := range 2 {
			s.caller.Execution = fmt.Sprint("execution:stage:", i)
			s.poll(s.objects, 0)
			s.expectCost(cost{operations: 20 + 5, roundTrips: 1 + 5})
			s.sleep(orcaPollInterval)
		}
	})
	withStage(t, "if other bridges have served the other objects", func(s *fakeStage) {
		s.readyAt = time.Now().Add(time.Hour)
		for range 5 {
			s.sleep(orcaPollInterval)
			s.poll([]kube.Ref{s.objects[3]}, 0)
		}
		s.expectCost(cost{operations: 1, roundTrips: 1})
	})
}
