package session

import (
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestSession_SendsLastValidDatabaseMarkToNextBridge(t *testing.T) {
	b := newFakeBridge(t)
	startAgent(t, b.address, nil)
	p := b.nextSession()
	p.receiveHello()
	p.send(&linkv1.SessionDown{DatabaseMark: []byte("session"),
		Frame: &linkv1.SessionDown_Close{Close: &linkv1.Close{Code: linkv1.Close_CODE_RETRY}}})
	p.end()

	p = b.nextSession()
	if mark := p.receiveHello().GetDatabaseMark(); string(mark) != "session" {
		t.Errorf("got the mark %q after a session frame", mark)
	}
	p.send(p.welcomeFrame(1 << 20))
	ops := must.Receive(t, waitTimeout, "the operations stream", p.operations)
	for _, mark := range [][]byte{[]byte("operation"), nil, make([]byte, maxDatabaseMarkBytes+1)} {
		start := startFrame("op", false, 0, 0)
		start.GetStart().Account = "unknown"
		start.DatabaseMark = mark
		ops.mustSend(start)
		must.ReceiveFirst(t, waitTimeout, "the outcome", ops.up, isOutcomeOf("op"))
	}
	p.end()

	if mark := b.nextSession().receiveHello().GetDatabaseMark(); string(mark) != "operation" {
		t.Errorf("got the mark %q after operation frames", mark)
	}
}
