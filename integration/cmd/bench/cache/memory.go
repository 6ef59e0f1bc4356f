package cache

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// Limits of resident memory in MiB.
const (
	emptyLimit = 40.0
	smallLimit = 16.0 // more, at 10,000 objects
	largeLimit = 96.0 // more, at 100,000
)

// memory measures agents that watch nothing, and so many objects.
func memory(ctx context.Context, b *bench) error {
	idle, err := b.agentMemory(ctx, 1, 0)
	if err != nil {
		return err
	}
	empty, start := idle.steady, idle.peak
	b.Note(figure.Line{
		What:   "one account of an empty cluster",
		Value:  empty,
		Unit:   "MiB",
		Wanted: "≤ 40 MiB",
		Met:    figure.AtMost(empty, emptyLimit),
	})
	b.Note(figure.Line{What: "… at its peak, which is its start", Value: start, Unit: "MiB"})
	for shape := range strings.SplitSeq(b.memory, ",") {
		var accounts, objects int
		if _, err := fmt.Sscanf(shape, "%dx%d", &accounts, &objects); err != nil {
			return fmt.Errorf("-memory.objects %q: %w; write ACCOUNTSxOBJECTS, for instance 20x5000", shape, err)
		}
		m, err := b.agentMemory(ctx, accounts, objects)
		if err != nil {
			return err
		}
		steady, listing := m.steady, m.peak
		more := figure.Line{
			What:  fmt.Sprintf("%d × %d objects of 4 KiB: more than empty", accounts, objects),
			Value: steady - empty,
			Unit:  "MiB",
		}
		switch accounts * objects {
		case 10_000:
			more.Wanted, more.Met = "≤ 16 MiB", figure.AtMost(more.Value, smallLimit)
		case 100_000:
			more.Wanted, more.Met = "≤ 96 MiB", figure.AtMost(more.Value, largeLimit)
		}
		b.Note(more)
		b.Note(figure.Line{
			What:   "… peak of listing, beside what stays",
			Value:  listing,
			Unit:   "MiB",
			Beside: steady,
			Wanted: "≤ 1.5×",
			Met:    figure.AtMost(listing, 1.5*steady),
		})
		b.Note(figure.Line{
			What:   "… the same without the pages of its file",
			Value:  m.anonymousPeak,
			Unit:   "MiB",
			Beside: m.anonymous,
		})
	}
	return nil
}

// listWaits is how long listings are held up, so that what the start of the program needs is not taken for what they
// do.
const listWaits = 8 * time.Second

// resident is an agent's memory in MiB: all of it, and what is anonymous, which the kernel cannot take back.
type resident struct{ steady, peak, anonymous, anonymousPeak float64 }

// agentMemory is the resident memory of an agent that has listed everything, after a while, and its peak since the
// listings began; that of an agent without objects, since its start.
func (b *bench) agentMemory(ctx context.Context, accounts, objects int) (m resident, err error) {
	var mends []func()
	p, err := b.newPlace(ctx, accounts, testenvNone, func(_ int, c *fakekube.Cluster) {
		if objects > 0 {
			c.Populate(twenties(objects))
			for _, plural := range []string{"pods", "deployments", "replicasets", "services"} {
				mends = append(mends, c.Fault(fakekube.Fault{Resource: plural, Verb: "list", Delay: time.Hour}))
			}
		}
	})
	if err != nil {
		return m, err
	}
	defer func() { err = join(err, p.close()) }()
	if len(mends) > 0 {
		if err := backoff.Sleep(ctx, listWaits); err != nil {
			return m, err
		}
		if err := figure.ForgetPeak(p.env.Agents[0].PID); err != nil {
			return m, err
		}
		for _, mend := range mends {
			mend()
		}
	}
	highest := followAnonymous(p.env.Agents[0].PID)
	defer highest()
	if err := p.awaitLive(ctx); err != nil {
		return m, err
	}
	b.Tell("everything is written; the agent is left alone for %s", b.settle)
	if err := backoff.Sleep(ctx, b.settle); err != nil {
		return m, err
	}
	if m.steady, m.peak, err = figure.Resident(p.env.Agents[0].PID); err != nil {
		return m, err
	}
	m.anonymous, m.anonymousPeak = anonymous(p.env.Agents[0].PID), highest()
	return m, p.heap(ctx, fmt.Sprintf("memory-%dx%d", accounts, objects))
}

// followAnonymous looks at a process's anonymous memory, of which the kernel keeps no peak, until highest is called.
func followAnonymous(pid int) (highest func() float64) {
	ctx, stop := context.WithCancel(context.Background())
	var peak float64
	var looking sync.WaitGroup
	looking.Go(func() {
		for backoff.Sleep(ctx, 20*time.Millisecond) == nil {
			peak = max(peak, anonymous(pid))
		}
	})
	return func() float64 { stop(); looking.Wait(); return peak }
}

// anonymous is a process's anonymous memory in MiB; 0 if it has ended.
func anonymous(pid int) float64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	var kibibytes float64
	_, _ = fmt.Sscan(rest, &kibibytes)
	return kibibytes / 1024
}
