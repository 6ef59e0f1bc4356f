package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestLoad_MatchesCorpus loads the realistic Armory Scale Agent and Fairlead configurations in testdata/corpus, and
// compares the results with golden files, which -update rewrites. Files named "page-*" mirror examples from the Armory
// Scale Agent's documentation. DIR is replaced by a directory with kubeconfigs, a certificate and a token.
func TestLoad_MatchesCorpus(t *testing.T) {
	files, err := filepath.Glob("testdata/corpus/*.yml")
	if err != nil {
		t.Fatal(err)
	}
	cases := 0
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".yml")
		if strings.HasSuffix(name, "-local") {
			continue
		}
		cases++
		t.Run(name, func(t *testing.T) {
			e := newFixture(t)
			if name == "no-identity" || name == "page-mtls" {
				delete(e.variables, "FAIRLEAD_TOKEN")
			}
			for _, fileName := range []string{"prod.kubeconfig", "dev.kubeconfig", "tls.crt", "tls.key"} {
				e.writeFile(fileName, "")
			}
			e.writeFile("token", "flt_token-in-a-file\n")
			for _, suffix := range []string{"", "-local"} {
				if content, err := os.ReadFile(filepath.Join("testdata", "corpus", name+suffix+".yml")); err == nil {
					e.writeFile("agent"+suffix+".yml", strings.ReplaceAll(string(content), "DIR", e.root))
				}
			}
			c, err := Load(Options{File: filepath.Join(e.root, "agent.yml"), Root: e.root, Getenv: e.getenv})
			got := strings.ReplaceAll(formatResult(c, err), e.root, "DIR")
			if strings.Contains(got, "flt_token") || strings.Contains(got, "hunter2") {
				t.Error("a secret is shown")
			}
			golden := filepath.Join("testdata", "corpus", name+".txt")
			if *update {
				if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(golden)
			if err != nil || got != string(want) {
				t.Errorf("%v\ngot\n%s\nwant\n%s", err, got, want)
			}
		})
	}
	if cases < 20 {
		t.Errorf("only %d files", cases)
	}
}

func formatResult(c *Config, err error) string {
	var b strings.Builder
	if err != nil {
		for _, e := range flattenErrors(err) {
			fmt.Fprintf(&b, "error   %v\n", e)
		}
		return b.String()
	}
	fmt.Fprintf(&b, "bridge  %s plaintext=%v\n", c.Clouddriver.Address, c.Clouddriver.Insecure)
	for _, a := range c.Accounts {
		source := a.KubeconfigFile
		switch {
		case a.ServiceAccount:
			source = "serviceAccount"
		case a.KubeconfigSecret != nil:
			source = a.KubeconfigSecret.String()
		}
		fmt.Fprintf(&b, "account %s from %s", a.Name, source)
		if len(a.Permissions) > 0 {
			fmt.Fprintf(&b, " permissions=%v", a.Permissions)
		}
		b.WriteString("\n")
	}
	for _, n := range c.Notes {
		label := "note   "
		if n.Warning {
			label = "warning"
		}
		fmt.Fprintf(&b, "%s %s\n", label, n)
	}
	for _, change := range c.Changes {
		fmt.Fprintf(&b, "changed %s\n", change)
	}
	for _, r := range c.Refused {
		for _, e := range flattenErrors(r.Err) {
			fmt.Fprintf(&b, "refused %s: %v\n", r.Name, e)
		}
	}
	return b.String()
}
