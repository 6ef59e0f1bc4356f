package execute

import (
	"io"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestApply_CountsCreatedResources(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	for name, serverSide := range map[string]bool{"client": false, "server": true} {
		op := &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Namespace: env.agentNS,
			ServerSide: serverSide, Manifests: configMapManifest(name, "1")}}}
		for _, want := range []uint32{1, 0} {
			outcome := env.execute(t.Context(), op, io.Discard)
			if len(outcome.GetFailures()) > 0 || outcome.CreatedCount == nil || outcome.GetCreatedCount() != want {
				t.Errorf("%s: got %v, want %d created", name, outcome, want)
			}
		}
	}
}

// The API server drops an oversized last-applied annotation only for the field manager "kubectl".
func TestApply_OmitsOversizedLastAppliedForAnyManager(t *testing.T) {
	runInMemory(t, func(_ *testing.T, f *diagnoseFixture) {
		f.mustRun(apply(largeConfigMap(spinnakerAnnotations, "a", "b"), "--field-manager=spinnaker").op("default"))
	})
}
