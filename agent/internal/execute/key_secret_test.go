package execute

import (
	"bytes"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestKeySecret_NeedsAccessToAllSecrets(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	e := env.executorOfUser(env.agentNS)
	env.deployWith(strategyCreate, "name: key", "apiVersion: v1\nkind: Secret")
	env.deployWith(strategyCreate, "name: key", redeployRBAC+
		"kind: Role\nrules: [{verbs: [get, update], apiGroups: [''], resources: [secrets], resourceNames: [key]},\n"+
		"  {verbs: [create], apiGroups: [''], resources: [secrets]}]")
	env.deployWith(strategyCreate, "name: key", bindingBody("RoleBinding", "Role", "key", e.cluster.Name()))

	manifest := []byte(`{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "key"}}`)
	get := &linkv1.Operation{Operation: &linkv1.Operation_Get{
		Get: &linkv1.Get{Kind: "secret", Namespace: env.agentNS, Name: "key"}}}
	replace := &linkv1.Operation{Operation: &linkv1.Operation_Replace{
		Replace: &linkv1.Replace{Namespace: env.agentNS, Manifests: manifest}}}
	create := &linkv1.Operation{Operation: &linkv1.Operation_Create{Create: &linkv1.Create{Namespace: env.agentNS,
		Manifests: []byte(`{"apiVersion": "v1", "kind": "Secret", "metadata": {"generateName": "other-"}}`)}}}
	failure := func(op *linkv1.Operation) *linkv1.Failure {
		if failures := e.Run(t.Context(), op, &bytes.Buffer{}).GetFailures(); len(failures) > 0 {
			return failures[0]
		}
		return nil
	}
	must.Eventually(t, time.Minute, "the named rule applies", func() bool { return failure(replace) == nil })

	if got := failure(create); got != nil {
		t.Fatalf("without the guard: %v", got)
	}

	e.keySecret = "key"
	e.keyNamespace = env.agentNS
	for _, op := range []*linkv1.Operation{get, replace, create} {
		if got := failure(op); got.GetReason() != "Forbidden" {
			t.Errorf("%v: got %v, want Forbidden", op, got)
		}
	}

	env.grantAccess(e, []*linkv1.Access{{Verb: "get", Resource: "secrets", Namespace: env.agentNS}})
	for _, op := range []*linkv1.Operation{get, create} {
		if got := failure(op); got != nil {
			t.Errorf("%v, with get on all Secrets: %v", op, got)
		}
	}
	if got := failure(replace); got.GetReason() != "Forbidden" {
		t.Errorf("without update on all Secrets: got %v, want Forbidden", got)
	}
}
