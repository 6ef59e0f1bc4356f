package kubectlcmd

import (
	"strings"
	"testing"
)

func TestWithJSONOutput_AddsTheFlagOnlyWhereItIsRequired(t *testing.T) {
	for line, want := range map[string]string{
		"get pods":         "-o json get pods",
		"apply -f -":       "-o json apply -f -",
		"get pods -o json": "get pods -o json",
		"get pods -o yaml": "get pods -o yaml",
		"delete pod x":     "delete pod x",
		"drain node":       "drain node",
	} {
		if got := strings.Join(withJSONOutput(strings.Fields(line), []byte("{}")), " "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
