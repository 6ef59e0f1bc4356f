package fakeplugin

import (
	"bytes"
	"context"
	"os/exec"
	"slices"
	"strings"
	"time"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// Kubectl runs inspections with a real kubectl.
type Kubectl struct {
	Executable, Kubeconfig string
	// Flags precede the arguments of each inspection.
	Flags []string
}

// Inspect is a value for Options.Inspect.
func (k Kubectl) Inspect(inspection *clouddriverv1.Inspection) *clouddriverv1.InspectionResult {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(inspection.GetTimeoutMs())*time.Millisecond)
	defer cancel()
	arguments := slices.Concat([]string{"--kubeconfig=" + k.Kubeconfig}, k.Flags, inspection.GetArguments())
	command := exec.CommandContext(ctx, k.Executable, arguments...)
	var stderr bytes.Buffer
	command.Stdin = strings.NewReader(inspection.GetStdin())
	command.Stderr = &stderr

	stdout, err := command.Output()
	code := command.ProcessState.ExitCode()
	if code < 0 {
		return &clouddriverv1.InspectionResult{Problem: err.Error()}
	}
	return &clouddriverv1.InspectionResult{Stdout: stdout, Stderr: stderr.Bytes(), ExitCode: int32(code),
		AppliesAppLabels: true}
}
