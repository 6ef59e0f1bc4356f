package cloudexec

import (
	"strings"
	"testing"
)

// FuzzACommandIsUnderstoodOrRefusedWithoutBeingQuoted gives the programs that are known any arguments, each on a line,
// and any value for a variable. Nobody is asked for a token.
func FuzzACommandIsUnderstoodOrRefusedWithoutBeingQuoted(f *testing.F) {
	for name, arguments := range enough {
		f.Add(name, strings.Join(arguments, "\n"), "HOME", "/root", true)
		f.Add("/usr/bin/"+name+".exe", strings.Join(arguments, "\n")+"\n--\n-x\n---", "AWS_ENDPOINT_URL", "x", false)
	}
	f.Fuzz(func(t *testing.T, name, arguments, variable, value string, confined bool) {
		const secret = "--client-secret=" + hidden
		given := append(strings.Split(arguments, "\n"), secret)
		c := Command{Name: name, Arguments: given, Environment: Environment{variable: value + hidden}}
		if confined {
			c.UntrustedSource = SecretStoreSource
		}
		if !c.IsSupported() {
			return
		}
		_, err := c.Parse(nowhere)
		if err != nil && strings.Contains(err.Error(), hidden) && !strings.Contains(variable, hidden) {
			t.Errorf("%q %q: %v", name, given, err)
		}
		files := variable == "HOME" || strings.Contains(arguments, "--ca-bundle=/")
		if err == nil && confined && files {
			t.Errorf("%q %q may name files", name, given)
		}
	})
}
