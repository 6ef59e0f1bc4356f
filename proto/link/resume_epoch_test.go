package link

import (
	"math"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestBridge_IgnoresResumeThatCouldOverflowFence(t *testing.T) {
	for requested, want := range map[uint64]uint64{7: 7, math.MaxInt64: 0, math.MaxUint64: 0} {
		cfg := BridgeConfig{Session: "s", Secret: "x", Format: 1, Rand: newSeededRand(1), LinkID: modelLinkID}
		b, err := NewBridge(startTime, cfg)
		if err != nil {
			t.Fatal(err)
		}
		hello := helloFrame("prod")
		hello.GetHello().Resumes = []*linkv1.Resume{{Account: "prod", Epoch: requested}}
		b.ReceivedSession(startTime, hello)
		acceptProd(b)

		attaches := actionsOfType[Attach](drainBridgeActions(b))
		if len(attaches) != 1 || attaches[0].ResumeEpoch != want {
			t.Errorf("resume at %d: got %v, want one attach after epoch %d", requested, attaches, want)
		}
	}
}
