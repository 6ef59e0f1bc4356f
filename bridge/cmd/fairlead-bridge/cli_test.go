package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// The uninstall Job and "kubectl exec" run the CLI from the bridge's image.
func TestProgram_IsSelectedByName(t *testing.T) {
	const nameVariable = "TEST_PROGRAM_NAME"
	if name := os.Getenv(nameVariable); name != "" {
		os.Args = []string{name, "--help"}
		main()
		return
	}
	for name, want := range map[string]string{
		"fairlead":                  "fairlead [command]",
		"/usr/bin/fairlead":         "fairlead [command]",
		"/fairlead/fairlead-bridge": "fairlead-bridge [command]",
		"renamed":                   "fairlead-bridge [command]",
	} {
		program := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		program.Env = append(os.Environ(), nameVariable+"="+name)
		if out, err := program.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%s --help: %v, want %q in:\n%s", name, err, want, out)
		}
	}
}
