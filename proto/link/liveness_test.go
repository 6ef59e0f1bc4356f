package link

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/seed"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// A shell calls Tick only approximately once a second.
func TestAgent_UnevenTicksMissNoHeartbeat(t *testing.T) {
	for _, interval := range []time.Duration{time.Second, 2 * time.Second, 15 * time.Second} {
		a, err := NewAgent(AgentConfig{Agent: &linkv1.Agent{Instance: "i"}, Format: 1, Rand: newSeededRand(1)})
		if err != nil {
			t.Fatal(err)
		}
		a.Connected(startTime)
		welcome := welcomeFrame(&linkv1.Welcome{})
		welcome.GetWelcome().HeartbeatIntervalMs = uint32(interval.Milliseconds())
		welcome.GetWelcome().SilenceMs = uint32(2 * interval.Milliseconds())
		a.ReceivedSession(startTime, welcome)
		random, beats := seed.Rand(t), 0
		const seconds = 300
		for second := range seconds {
			now := startTime.Add(time.Duration(second+1)*time.Second + time.Duration(random.IntN(20))*time.Millisecond)
			a.Tick(now)
			for frame := a.NextSession(); frame != nil; frame = a.NextSession() {
				if beat := frame.GetHeartbeat(); beat != nil {
					beats++
					a.ReceivedSession(now, &linkv1.SessionDown{Frame: &linkv1.SessionDown_Heartbeat{Heartbeat: beat}})
				}
			}
		}
		if want := int(seconds * time.Second / interval); beats != want {
			t.Errorf("heartbeat %s: %d beats in %d s, want %d", interval, beats, seconds, want)
		}
		for _, action := range drainAgentActions(a) {
			if d, ended := action.(Disconnect); ended {
				t.Errorf("heartbeat %s: the session ended: %s", interval, d.Reason)
			}
		}
	}
}
