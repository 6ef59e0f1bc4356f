package rollout

import (
	"fmt"
	"testing"
	"time"
)

// BenchmarkMachine_Next measures a call that finds nothing to start, which is what most events and ticks cause.
func BenchmarkMachine_Next(b *testing.B) {
	const members = 1000
	for name, c := range map[string]struct {
		phase Phase
		wave  Wave
	}{
		"queued":  {Pending, Wave{WaveSettings: WaveSettings{MaxConcurrent: 10}}},
		"soaking": {Soaking, Wave{WaveSettings: WaveSettings{Soak: time.Hour}, SoakLeft: time.Hour}},
	} {
		b.Run(name, func(b *testing.B) {
			state := State{Outcome: Running, StartedWaveCount: 1, Waves: []Wave{c.wave}}
			for i := range members {
				state.Members = append(state.Members, Member{Name: fmt.Sprint(i), Wave: 1, Phase: c.phase})
			}
			s := &script{now: time.Unix(1000, 0)}
			s.m = Resume(s.now, scriptConfig(), state)
			s.advance(time.Second)
			b.ReportAllocs()
			for b.Loop() {
				s.m.Next(s.now)
			}
		})
	}
}
