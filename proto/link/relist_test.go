package link

import (
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestBridge_RequestsRelistOnlyForAttachedAccount(t *testing.T) {
	b, err := NewBridge(startTime, BridgeConfig{Session: "s", Secret: "x", Format: 1, Rand: newSeededRand(1),
		LinkID: modelLinkID})
	if err != nil {
		t.Fatal(err)
	}
	b.ReceivedSession(startTime, helloFrame("prod"))
	request := &linkv1.Relist{Account: "prod", Id: 1}
	if b.Relist(startTime, request) {
		t.Error("the request was sent before the account was attached")
	}

	attachProd(b)
	requested, sent := b.Relist(startTime, request), false
	for f := b.NextSession(); f != nil; f = b.NextSession() {
		sent = sent || f.GetRelist() == request
	}
	if !requested || !sent {
		t.Errorf("requested %v and sent %v, want both", requested, sent)
	}

	for _, account := range []string{"prod", "other"} {
		b.ReceivedSession(startTime, &linkv1.SessionUp{Frame: &linkv1.SessionUp_Relisted{
			Relisted: &linkv1.Relisted{Account: account, Id: 1}}})
	}
	if done := actionsOfType[RelistDone](drainBridgeActions(b)); len(done) != 1 ||
		done[0].Response.GetAccount() != "prod" {
		t.Errorf("got the responses %v, want only that of the attached account", done)
	}
}

func TestAgent_SendsOnlyLatestRelistResponse(t *testing.T) {
	a, served := newAgentWithAccounts(t, 1, 0, 1)
	account := served[0].Account.GetName()
	a.Connected(startTime)
	drainSessionFrames(a)
	a.ReceivedSession(startTime, welcomeFrame(&linkv1.Welcome{}))
	a.ReceivedSession(startTime, &linkv1.SessionDown{Frame: &linkv1.SessionDown_Relist{
		Relist: &linkv1.Relist{Account: account, Id: 2, Type: "pod"}}})
	var started []StartRelist
	for action := a.NextAction(); action != nil; action = a.NextAction() {
		started = append(started, actionsOfType[StartRelist]([]Action{action})...)
	}
	if len(started) != 1 || started[0].Request.GetType() != "pod" {
		t.Fatalf("started %v, want one relist of pods", started)
	}
	a.Relisted(startTime, &linkv1.Relisted{Account: account, Id: 1})
	a.Relisted(startTime, &linkv1.Relisted{Account: account, Id: 2})
	a.Relisted(startTime, &linkv1.Relisted{Account: "unknown", Id: 3})
	if frames, _ := drainSessionFrames(a); len(frames) != 1 || frames[0].GetRelisted().GetId() != 2 {
		t.Errorf("sent %v, want only the response with ID 2", frames)
	}
}
