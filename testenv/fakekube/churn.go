package fakekube

import (
	"context"
	"math/rand/v2"
	"time"
)

// churnInterval is how often Churn makes the changes that are due.
const churnInterval = 5 * time.Millisecond

// Churn changes random pods of the applications, at rate changes per second in total, until ctx is canceled. About nine
// in ten changes update a pod's status. The rest replace a pod, which counts as two changes. Churn returns the number
// of changes. The caller must not use the applications while Churn runs.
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
