package link

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/invariant"
)

var update = flag.Bool("update", false, "rewrite the expected results of the scripts in testdata")

// TestScripts runs testdata/*.txt. Each file tests one behavior, with one step per line:
//
//	WHO WHAT … -> RESULT
//
// State changes only through steps. If a step has a result, its output must match. testdata/README.md lists the steps.
func TestScripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) { runScript(t, file) })
	}
}

func runScript(t *testing.T, file string) {
	invariant.AtMostOnce(t)
	invariant.Fencing(t)
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	s := &script{t: t, world: newWorld(1), backups: map[string]*accountTables{}}
	var out strings.Builder
	for i, line := range strings.Split(strings.TrimRight(string(text), "\n"), "\n") {
		step, want, compared := strings.Cut(line, "->")
		words := strings.Fields(step)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			out.WriteString(strings.TrimRight(line, " ") + "\n")
			continue
		}
		got, err := s.executeStep(words)
		if err != nil {
			t.Fatalf("%s:%d: %s: %v", file, i+1, strings.TrimSpace(step), err)
		}
		if want = strings.TrimSpace(want); compared && got != want && !*update {
			t.Errorf("%s:%d: %s\n got: %s\nwant: %s", file, i+1, strings.TrimSpace(step), got, want)
		}
		out.WriteString(scriptLine(strings.TrimSpace(step), got, compared))
	}
	if *update {
		if err := os.WriteFile(file, []byte(out.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func scriptLine(step, result string, compared bool) string {
	if !compared {
		return step + "\n"
	}
	return fmt.Sprintf("%-32s -> %s\n", step, result)
}

// script is the state of one script. Agents and bridges are created when they are first named.
type script struct {
	*world
	t       *testing.T
	options []string
	backups map[string]*accountTables
}

// executeStep runs one line of a script.
func (s *script) executeStep(words []string) (result string, err error) {
	actor, rest := words[0], words[1:]
	switch {
	case actor == "with":
		s.options = append(s.options, strings.Join(rest, " "))
		s.useDirectory = s.hasOption("directory")
		return "", nil
	case actor == "run":
		return "", s.run(rest)
	case actor == "time":
		return s.tickAll(rest)
	case len(rest) == 0:
		return "", fmt.Errorf("missing action for %s", actor)
	case actor == "cluster":
		return s.clusterStep(rest)
	case actor == "db":
		return s.databaseStep(rest)
	case actor == "net":
		return s.netStep(rest)
	case actor == "caller":
		return s.callerStep(rest)
	case strings.HasPrefix(actor, "agent") || strings.HasPrefix(actor, "replica"):
		return s.agentStep(s.agent(actor), rest)
	case strings.HasPrefix(actor, "bridge"):
		return s.bridgeStep(s.bridge(actor), rest)
	}
	return "", fmt.Errorf("unknown actor %q", actor)
}

// run runs all nodes until they are idle, and then for the given duration, if any.
func (s *script) run(words []string) error {
	s.runUntilIdle()
	if len(words) == 0 {
		return nil
	}
	d, err := time.ParseDuration(words[0])
	if err == nil {
		s.advanceTime(d)
	}
	return err
}

// tickAll advances the clock without delivering any frames.
func (s *script) tickAll(words []string) (string, error) {
	d, err := time.ParseDuration(words[0])
	for ; err == nil && d > 0; d -= time.Second {
		s.now = s.now.Add(time.Second)
		for _, n := range s.agents {
			n.tick()
		}
		for _, b := range s.bridges {
			if !b.paused {
				b.tick()
			}
		}
	}
	return "", err
}

func (s *script) agent(name string) *agentNode {
	for _, n := range s.agents {
		if n.name == name {
			return n
		}
	}
	n := s.addAgentWithOptions(name)
	return n
}

func (s *script) addAgentWithOptions(name string) *agentNode {
	n := &agentNode{w: s.world, name: name, accountNames: []string{"prod"}, podsOnly: !s.hasOption("links")}
	n.waitForPolicy = s.hasOption("lists after the policy")
	if s.hasOption("services forbidden") {
		n.unlistableType = svcType
	}
	if s.clusters["prod"] == nil {
		s.clusters["prod"] = newFakeCluster("prod")
	}
	n.configure = func(c *AgentConfig) {
		c.CheckIntervals = map[string]time.Duration{}
		c.PageEntries = s.intOption("pages of", 1000)
		c.OutboxChanges = s.intOption("outbox of", 1000)
		c.BatchChanges = s.intOption("batches of", 1000)
		c.Ledger.Results = s.intOption("results", 100)
		c.Ledger.Running = s.intOption("running", 100)
		if c.Ledger.Waiting = 100; s.hasOption("none waiting") {
			c.Ledger.Waiting = -1
		}
		c.Capability = Capability(s.intOption("agent capability", int(Current)))
		c.MinimumCapability = Capability(s.intOption("agent minimum", int(Oldest)))
		c.Format = uint32(s.intOption("agent format", 1))
		c.CatchesUp = !s.hasOption("a shell of 0.1.0")
		if s.hasOption("large accounts") {
			c.HelloBytes = 1
		}
		if s.hasOption("services logical") {
			c.Logical = []string{appType, svcType}
		}
		if s.hasOption("pods custom") {
			c.Native = func(typ string) bool { return typ != podType }
		}
	}
	s.agents = append(s.agents, n)
	n.start()
	return n
}

func (s *script) bridge(name string) *bridgeNode {
	for _, b := range s.bridges {
		if b.name == name {
			return b
		}
	}
	return s.addBridge(name, func(c *BridgeConfig) {
		c.Age = -1
		if s.hasOption("age") {
			c.Age = 30 * time.Minute
		}
		if s.hasOption(name + " audits") {
			c.AuditInterval = func() time.Duration { return time.Hour }
		}
		c.Window = s.intOption("credit", 8<<20)
		c.MaximumBody = s.intOption("largest body", 1<<20)
		c.Resyncs = s.intOption("resyncs", 8)
		c.Capability = Capability(s.intOption("bridge capability", int(Current)))
		c.MinimumCapability = Capability(s.intOption("bridge minimum", int(Oldest)))
	}, OperationsConfig{Window: s.intOption("output window", 0)})
}

func (s *script) hasOption(option string) bool { return slices.Contains(s.options, option) }

// intOption returns the value of the option "NAME N", or defaultValue if it is not set.
func (s *script) intOption(name string, defaultValue int) int {
	for _, o := range s.options {
		var n int
		if rest, ok := strings.CutPrefix(o, name+" "); ok {
			if _, err := fmt.Sscan(rest, &n); err == nil {
				return n
			}
		}
	}
	return defaultValue
}
