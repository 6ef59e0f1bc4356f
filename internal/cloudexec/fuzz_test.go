package cloudexec

import (
	"strings"
	"testing"
)

// FuzzACommandIsUnderstoodOrRefusedWithoutBeingQuoted parses the supported programs with arbitrary arguments (one per
// line) and an arbitrary variable. It fetches no tokens.
func FuzzACommandIsUnderstoodOrRefusedWithoutBeingQuoted(f *testing.F) {
	for name, arguments := range minimalArgs {
		f.Add(name, strings.Join(arguments, "\n"), "HOME", "/root", true)
		f.Add("/usr/bin/"+name+".exe", strings.Join(arguments, "\n")+"\n--\n-x\n---", "AWS_ENDPOINT_URL", "x", false)
	}
	f.Fuzz(func(t *testing.T, name, arguments, variable, value string, untrusted bool) {
		const secret = "--client-secret=" + secretValue
		args := append(strings.Split(arguments, "\n"), secret)
		c := Command{Name: name, Arguments: args, Environment: Environment{variable: value + secretValue}}
		if untrusted {
			c.UntrustedSource = SecretStoreSource
		}
		if !c.IsSupported() {
			return
		}
		_, err := c.Parse(emptyEnv)
		if err != nil && strings.Contains(err.Error(), secretValue) && !strings.Contains(variable, secretValue) {
			t.Errorf("%q %q: %v", name, args, err)
		}
		referencesFiles := variable == "HOME" || strings.Contains(arguments, "--ca-bundle=/")
		if err == nil && untrusted && referencesFiles {
			t.Errorf("%q %q may name files", name, args)
		}
	})
}
