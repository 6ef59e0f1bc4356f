package execute

import (
	"strings"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"

	"github.com/fairlead/fairlead/agent/internal/config"
)

// TestRun_ImpersonatesCaller checks which user a real API server sees.
func TestRun_ImpersonatesCaller(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	op := &linkv1.Operation{
		Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Namespace: env.agentNS,
			Manifests: configMapManifest("a",
				"1")}},
		Caller: &linkv1.Caller{User: "alice@example.com", Execution: "01JF"},
	}
	if out := env.run(op); out.exitCode != 0 {
		t.Errorf("as the agent: %s", out.stderr)
	}
	// The API server derives the field manager from the start of the user agent.
	env.run(&linkv1.Operation{Caller: op.Caller, Operation: &linkv1.Operation_Create{Create: &linkv1.Create{
		Namespace: env.agentNS, Manifests: configMapManifest("managed", "1")}}})
	if out := env.kubectl(env.agentNS, "", "get", "configmap", "managed", "-o", "jsonpath={.metadata.managedFields[0].manager}",
		"--show-managed-fields"); out.stdout != "kubectl-create" {
		t.Errorf("the manager of its fields is %q %s", out.stdout, out.stderr)
	}
	env.executor = New(env.cluster, Options{Impersonation: config.Impersonation{Enabled: true, Prefix: "spinnaker:"}})
	if out := env.run(op); !strings.Contains(out.stderr, `User "spinnaker:alice@example.com" cannot get resource`) {
		t.Errorf("as the user: %s", out.stderr)
	}
	env.executor = New(env.cluster, Options{Impersonation: config.Impersonation{Enabled: true,
		Groups: []string{"system:masters"}}})
	if out := env.run(op); out.exitCode != 0 {
		t.Errorf("as a user in a permitted group: %s", out.stderr)
	}
	op.Caller.User = "system:admin"
	if out := env.run(op); out.exitCode != 1 || !strings.Contains(out.stderr, "invalid user name") {
		t.Errorf("as a system user: %s", out.stderr)
	}
	for _, op.Caller.User = range []string{"", "anonymous", "[anonymous]", "anonymousUser"} {
		// A rollout to a group starts with a dry run, which must fail in the same way.
		dryRun := &linkv1.Operation{Caller: op.Caller,
			Operation: &linkv1.Operation_Rehearsal{Rehearsal: &linkv1.Rehearsal{Operation: op}}}
		for _, change := range []*linkv1.Operation{op, dryRun} {
			if out := env.run(change); out.exitCode != 1 || !strings.Contains(out.stderr, "no user to impersonate") {
				t.Errorf("%T for user %q: %s", change.GetOperation(), op.Caller.User, out.stderr)
			}
		}
	}
	op.Caller.User = "eve\nImpersonate-User: root"
	if out := env.run(op); out.exitCode != 1 || !strings.Contains(out.stderr, "invalid user name") {
		t.Errorf("as a user with a control character: %s", out.stderr)
	}
}

func TestRun_RequiresUserOnlyForChanges(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		namespace := f.newSampleNamespace()
		f.impersonation = config.Impersonation{Enabled: true}
		for _, s := range sampleReads {
			f.mustRun(s.op(namespace))
		}
		for name, s := range sampleChanges {
			if outcome, _ := f.run(s.op(namespace)); hasSucceeded(outcome) || len(f.requests) > 0 {
				t.Errorf("%s: got %v after the requests %q", name, outcome, f.permissions())
			}
		}
	})
}

func TestRun_ImpersonatesCallerInEveryRequest(t *testing.T) {
	runInMemory(t, func(t *testing.T, f *diagnoseFixture) {
		for _, steps := range []map[string]step{sampleReads, sampleChanges} {
			for name, s := range steps {
				f.impersonation = config.Impersonation{}
				op := s.op(f.newSampleNamespace())
				op.Caller = &linkv1.Caller{User: "alice"}
				f.impersonation.Enabled = true

				f.mustRun(op)

				for _, r := range f.requests {
					if user := r.Header.Get("Impersonate-User"); user != "alice" {
						t.Errorf("%s: %s %s impersonates %q", name, r.Method, r.URL, user)
					}
				}
			}
		}
	})
}
