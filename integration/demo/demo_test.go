package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

func TestDemo_RunsPipelinesAndPassesDoctor(t *testing.T) {
	env := testenv.UpForTest(t, newOptions("", testenv.EmbeddedCluster))
	var out strings.Builder
	d := newDemo(env, testenv.Program(t, testenv.CLIProgram), &out)
	if err := d.run(t.Context()); err != nil {
		t.Fatalf("%v; output:\n%s", err, &out)
	}
	expectOutput(t, out.String(), "with kubectl", "with polling", "not resolved within 3s", "rolled back",
		"fairlead doctor passes")

	// The doctor also passes before the plugin has reported anything.
	ctx := must.Context(t, 3*time.Minute)
	for _, check := range []string{"plugin-loaded", "plugin-self-check", "groups-orca"} {
		_, err := scenario.AwaitFinding(ctx, env, check, "ok")
		must.NoError(t, err)
	}
	must.NoError(t, testenv.Wait(ctx, d.checkNothingIsReported))
}

// checkNothingIsReported returns an error if the doctor has a warning, such as one about the rolled-back release.
func (d *demo) checkNothingIsReported(ctx context.Context) error {
	output, err := scenario.RunCLI(ctx, d.env, d.cli, nil, "doctor", "-o", "json")
	if err != nil {
		return err
	}
	var report struct{ Findings []struct{ Check string } }
	if err := json.Unmarshal([]byte(output), &report); err != nil {
		return err
	}
	if len(report.Findings) > 0 {
		return fmt.Errorf("want no finding, got %s", output)
	}
	return nil
}

func expectOutput(t *testing.T, output string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(output, want) {
			t.Errorf("the output does not contain %q:\n%s", want, output)
		}
	}
}
