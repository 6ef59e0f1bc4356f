package readiness

import (
	"strings"
	"testing"
)

func TestValidateAnnotations_NamesResourceValueAndFix(t *testing.T) {
	for annotations, want := range map[string]string{
		`fairlead.io/fail-after: 30s, fairlead.io/wait: "false"`: "",
		`fairlead.io/execution: x, example.com/wait: x`:          "",

		`fairlead.io/fail-after: "30"`: `Deployment "web": annotation fairlead.io/fail-after: invalid value "30": use a`,
		`fairlead.io/fail-after: -1s`:  `invalid value "-1s"`,
		`fairlead.io/fail-after: null`: `invalid value null`,
		`fairlead.io/wait: true`:       `invalid value true: use "true" or "false", with the quotes`,
		`fairlead.io/wait: "yes"`:      `invalid value "yes"`,
		`fairlead.io/failAfter: 30s`:   `"fairlead.io/failAfter"; did you mean "fairlead.io/fail-after"?`,
		`fairlaed.io/wait: "true"`:     `did you mean "fairlead.io/wait"?`,
		`fairlead.io/wiat: "true"`:     `did you mean "fairlead.io/wait"?`,
	} {
		problems := ValidateAnnotations(deployment(t, annotations, ""))
		if len(problems) != min(len(want), 1) || !strings.Contains(strings.Join(problems, ""), want) {
			t.Errorf("%s: got %q, want %q", annotations, problems, want)
		}
	}
}

func TestValidateAnnotations_RejectsPodTemplate(t *testing.T) {
	for name, want := range map[string]string{
		"fairlead.io/fail-after": `annotation "fairlead.io/fail-after" has no effect in the pod template; set ` +
			`"fairlead.io/fail-after" in the resource's own metadata.annotations`,
		"fairlead.io/fail_after": `set "fairlead.io/fail-after" in`,
		"example.com/wait":       "",
	} {
		problems := ValidateAnnotations(map[string]any{"kind": "Deployment", "spec": map[string]any{
			"template": map[string]any{"metadata": map[string]any{"annotations": map[string]any{name: "30s"}}},
		}})
		if len(problems) != min(len(want), 1) || !strings.Contains(strings.Join(problems, ""), want) {
			t.Errorf("%s: got %q, want %q", name, problems, want)
		}
	}
}

func TestValidateAnnotations_RejectsVerificationInJobTemplate(t *testing.T) {
	problems := ValidateAnnotations(map[string]any{"kind": "CronJob", "spec": map[string]any{
		"jobTemplate": map[string]any{"metadata": map[string]any{
			"annotations": map[string]any{VerifyAnnotation: "true", FailAfterAnnotation: "30s"}}},
	}})
	if len(problems) != 1 || !strings.Contains(problems[0], "move it to a batch/v1 Job") {
		t.Errorf("got %q", problems)
	}
}
