package group

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func withRoles(roles ...string) *clouddriverv1.UserAccess {
	return &clouddriverv1.UserAccess{Source: clouddriverv1.UserAccess_SOURCE_FIAT, Roles: roles}
}

func withoutFiat(accounts ...string) *clouddriverv1.UserAccess {
	return &clouddriverv1.UserAccess{Source: clouddriverv1.UserAccess_SOURCE_ACCOUNTS_HEADER, Accounts: accounts}
}

func asUser(ctx context.Context, access *clouddriverv1.UserAccess) context.Context {
	return call.WithCaller(ctx, call.Caller{User: "ada", Access: access})
}

// setPermissions replaces the permissions of a member. Spaces separate the roles.
func (w *fixture) setPermissions(i int, read, write string) {
	w.withLock(func() {
		w.accounts = slices.Clone(w.accounts)
		w.accounts[i].Declaration = &linkv1.Account{Name: w.accounts[i].Declaration.GetName(),
			Permissions: map[string]*linkv1.Roles{
				"READ": {Roles: strings.Fields(read)}, "WRITE": {Roles: strings.Fields(write)},
			}}
	})
}

func TestGroups_AuthorizeUserOnEveryMember(t *testing.T) {
	get, list := inNamespace("-o json get deployment web").op(), inNamespace("-o json get deployment").op()
	message := func(outcome *linkv1.Outcome, err error) string {
		return (&member.Result{Outcome: outcome, Err: err}).ErrorMessage(nil)
	}
	type request func(context.Context, *Groups) (problem string)
	command := func(op *linkv1.Operation, mutation bool) request {
		return func(ctx context.Context, g *Groups) string {
			return message(g.Run(ctx, "shops", op, call.Options{IsMutation: mutation}, io.Discard))
		}
	}
	planningRead := func(account string, op *linkv1.Operation) request {
		return func(ctx context.Context, g *Groups) string {
			planning := &clouddriverv1.Planning{Operation: deployStage().operation, Member: account}
			outcome, _, err := g.PlanningRead(ctx, "shops", planning, op, io.Discard)
			return message(outcome, err)
		}
	}
	requests := map[string]request{
		"read one":  command(get, false),
		"read list": command(list, false),
		"read health": func(ctx context.Context, g *Groups) string {
			outcome, _, err := g.Reader.CheckHealth(ctx, "shops", get, 0, io.Discard)
			return message(outcome, err)
		},
		"plan versions":   planningRead("shop-00", list),
		"plan member":     planningRead("shop-02", get),
		"plan new member": planningRead("shops", inNamespace("-o json get configMap a").op()),
		"write command":   command(applyWeb("v2").op(), true),
		"write stage": func(ctx context.Context, g *Groups) string {
			result, err := deployStage(applyWeb("v2")).call(ctx, g)
			if err != nil {
				return err.Error()
			}
			return result.GetError()
		},
	}
	admin := withRoles()
	admin.Admin = true
	for user, c := range map[string]struct {
		access  *clouddriverv1.UserAccess
		allowed string
	}{
		"administrator":           {admin, "read plan write"},
		"writer":                  {withRoles("dev", "ops"), "read plan write"},
		"reader":                  {withRoles("viewers"), "read"},
		"writer without READ":     {withRoles("deployers"), "plan write"},
		"outsider":                {withRoles("dev"), ""},
		"Fiat is unavailable":     {&clouddriverv1.UserAccess{}, ""},
		"unknown source":          {&clouddriverv1.UserAccess{Source: 99, Admin: true}, ""},
		"no Fiat, member allowed": {withoutFiat("shops", "SHOP-02"), "read plan write"},
		"no Fiat, group allowed":  {withoutFiat("shops"), "read plan"},
		"no Fiat, no header": {&clouddriverv1.UserAccess{Source: clouddriverv1.UserAccess_SOURCE_ACCOUNTS_HEADER,
			AccountsHeaderRemoved: true}, "read plan write"},
		"outsider, no header": {&clouddriverv1.UserAccess{Source: clouddriverv1.UserAccess_SOURCE_FIAT,
			AccountsHeaderRemoved: true}, ""},
		"older plugin": {nil, "read plan write"},
	} {
		for name, run := range requests {
			runWithFixture(t, user+"/"+name, func(t *testing.T, w *fixture) {
				w.kubectl("*", applyWeb("v1"), applyCommand(configMap("a", "1")))
				w.setPermissions(2, "Ops viewers", "Ops deployers")
				allowed := strings.Contains(c.allowed, strings.Fields(name)[0])
				w.intercept = func(account string, _ *linkv1.Operation) (*linkv1.Outcome, string, error) {
					if !allowed {
						t.Errorf("a denied request reached %s", account)
					}
					return nil, "", nil
				}
				problem := run(asUser(t.Context(), c.access), w.groups())
				if !allowed {
					expectText(t, problem, `"ada"`, "permission", "shop-02")
				} else if problem != "" {
					t.Errorf("an allowed request failed: %s", problem)
				}
			})
		}
	}
}

func TestRollout_DeniedUserStopsNoOtherRollout(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].Waves[0].Soak = time.Minute
		w.setPermissions(2, "ops", "ops")
		running := w.start(t, deployStage(applyWeb("v1")))
		time.Sleep(10 * time.Second)
		result, err := newStage("Patch", appendArg()).call(asUser(t.Context(), withRoles("dev")), w.groups())
		must.NoError(t, err)
		expectText(t, result.GetError(), "no WRITE permission", "nothing was changed")
		if problem := <-running; problem != "" {
			t.Errorf("the other rollout failed: %s", problem)
		}
	})
}

func TestRollout_ChecksPermissionsBeforeEachChange(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].Waves[0].Soak = time.Minute
		time.AfterFunc(10*time.Second, func() { w.setPermissions(2, "ops", "ops") })
		result, err := deployStage(applyWeb("v1")).call(asUser(t.Context(), withRoles("dev")), w.groups())
		must.NoError(t, err)
		expectText(t, result.GetError(), "shop-02", "no WRITE permission")
		if !slices.Equal(w.changed, []string{"shop-00", "shop-01"}) {
			t.Errorf("changed %v", w.changed)
		}
	})
}

func TestRollout_ResumesWithCurrentRoles(t *testing.T) {
	for role, wantChanged := range map[string]int{"ops": 3, "dev": 1} {
		runWithFixture(t, role, func(t *testing.T, w *fixture) {
			w.specs[0].Waves[0].Soak = time.Minute
			w.setPermissions(1, "ops", "ops")
			s := deployStage(applyWeb("v1"))
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(10*time.Second, cancel)
			if _, err := s.call(asUser(ctx, withRoles("ops")), w.groups()); err == nil {
				t.Fatal("the rollout was not interrupted")
			}
			// A new member is not part of the rollout, so the user needs no permission on it.
			w.addMember()
			w.setPermissions(3, "ops", "others")
			if result, err := s.call(asUser(t.Context(), &clouddriverv1.UserAccess{}), w.groups()); err == nil {
				t.Fatalf("got %v while Fiat is unavailable, want an error that the plugin retries", result)
			}
			result, err := s.call(asUser(t.Context(), withRoles(role)), w.groups())
			must.NoError(t, err)
			if len(w.changed) != wantChanged || (result.GetError() == "") != (role == "ops") {
				t.Errorf("changed %v with error %q", w.changed, result.GetError())
			}
		})
	}
}

func TestGroups_ListCustomKindsForAnyUser(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.setPermissions(2, "ops", "ops")
		for args, allowed := range map[string]bool{
			"customResourceDefinition": true, "customResourceDefinition,secret": false,
			"customResourceDefinition a": false,
		} {
			op := command{args: "-o json get " + args}.op()
			_, problem := runOn(asUser(t.Context(), withRoles()), w.groups(), op, false)
			if strings.Contains(problem, "no READ permission") == allowed {
				t.Errorf("get %s: got the error %q", args, problem)
			}
		}
	})
}

func TestStates_ReportMissingCommonRole(t *testing.T) {
	for _, c := range []struct{ read, write, want string }{
		{"ops", "us", "no role has WRITE permission on every member"},
		{"us", "eu", "no role has READ permission on every member"},
		{"OPS", "EU", ""},
	} {
		w := newFixture(3)
		w.setPermissions(0, "ops", "eu")
		w.setPermissions(1, c.read, c.write)
		preview, err := w.groups().Directory.Preview(allVisible, &w.specs[0])
		must.NoError(t, err)
		state := w.groups().Directory.States()[0]
		for _, got := range []string{state.WaveProblem.Reason, preview.GetGroup().GetWaveProblem()} {
			if !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("got the problem %q, want %q", got, c.want)
			}
		}
	}
}
