package group

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
)

func TestRollout_WarnsAboutAnAnnotationWithoutEffect(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		s := deployStage(applyCommand(annotated(workload("Deployment", "web", "1"), readiness.WaitAnnotation, "true")))
		if problem := w.rollOut(t, s); problem != "" {
			t.Error(problem)
		}
		expectText(t, s.log(), `Warning: Deployment "web"`, "annotation fairlead.io/wait has no effect")
	})
}
