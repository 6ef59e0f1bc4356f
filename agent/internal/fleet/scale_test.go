package fleet

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestFleet_ScalesToManyAccounts serves 2,000 accounts with separate kubeconfigs, and then adds one more.
func TestFleet_ScalesToManyAccounts(t *testing.T) {
	const count = 2000
	p := newFixture(t)
	var file strings.Builder
	file.WriteString("kubernetes:\n  accounts:\n")
	past := time.Now().Add(-time.Hour)
	for n := range count {
		name := fmt.Sprintf("account-%04d", n)
		p.writeKubeconfig(name, "https://"+name+".example.com", "token")
		if err := os.Chtimes(filepath.Join(p.dir, name), past, past); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&file, "  - {name: %s, kubeconfigFile: DIR/%s}\n", name, name)
	}
	p.writeFile("armory-agent.yml", file.String())
	start := time.Now()
	p.start()
	t.Logf("%d accounts are served after %s", len(p.records()), time.Since(start).Round(time.Millisecond))
	before := p.records()
	if len(before) != count {
		t.Fatalf("%d accounts are served", len(before))
	}
	p.writeKubeconfig("one-more", "https://one-more.example.com", "token")
	p.writeFile("armory-agent.yml", file.String()+"  - {name: one-more, kubeconfigFile: DIR/one-more}\n")
	start = time.Now()
	p.eventually("the new account is served", func() bool { return len(p.records()) == count+1 })
	t.Logf("one more is served after %s", time.Since(start).Round(time.Millisecond))
	for name, records := range before {
		if p.records()[name] != records {
			t.Fatalf("account %s was restarted", name)
		}
	}
}
