package fakekube

import (
	"context"
	"math/rand/v2"
	"time"
)

// churnTick is how often Churn makes what is due.
const churnInterval = 5 * time.Millisecond

// Churn changes the applications' objects until ctx ends: rate changes a second, spread over all of them; nine of ten
// are another status of a pod, the others replace a pod by a new one, which is two changes. It returns how many it
// made. The applications belong to it as long as it runs.
func Churn(ctx context.Context, applications []*Application, rate float64, seed uint64) (changes int) {
	random := rand.New(rand.NewPCG(seed, 0))
	tick := time.NewTicker(churnInterval)
	defer tick.Stop()
	start := time.Now()
	for {
		for due := int(time.Since(start).Seconds() * rate); changes < due; {
			a := applications[random.IntN(len(applications))]
			i := random.IntN(len(a.Pods))
			if random.IntN(20) == 0 {
				a.RemovePod(i)
				a.AddPod()
				changes += 2
				continue
			}
			a.Cluster.Touch("pods", a.Namespace, a.Pods[i])
			changes++
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return changes
		}
	}
}
