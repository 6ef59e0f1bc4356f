package link

import (
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func openCheckSession(a *Agent) {
	a.Connected(startTime)
	drainSessionFrames(a)
	a.ReceivedSession(startTime, welcomeFrame(&linkv1.Welcome{}))
}

func sendHandoverCheck(a *Agent, check *linkv1.HandoverCheck) []StartHandoverCheck {
	a.ReceivedSession(startTime, &linkv1.SessionDown{Frame: &linkv1.SessionDown_HandoverCheck{HandoverCheck: check}})
	var actions []Action
	for action := a.NextAction(); action != nil; action = a.NextAction() {
		actions = append(actions, action)
	}
	return actionsOfType[StartHandoverCheck](actions)
}

func TestAgent_DiscardsHandoverResultOfEarlierSession(t *testing.T) {
	a, _ := newAgentWithAccounts(t, 1, 0, 1)
	openCheckSession(a)
	earlier := sendHandoverCheck(a, &linkv1.HandoverCheck{Id: 1})[0]
	a.Lost(startTime, "")
	a.FinishHandoverCheck(startTime, earlier, &linkv1.HandoverCheckResult{Problem: "disconnected"})
	openCheckSession(a)
	current := sendHandoverCheck(a, &linkv1.HandoverCheck{Id: 1})[0]

	a.FinishHandoverCheck(startTime, earlier, &linkv1.HandoverCheckResult{Problem: "earlier"})
	a.FinishHandoverCheck(startTime, current, &linkv1.HandoverCheckResult{Problem: "current"})

	frames, _ := drainSessionFrames(a)
	if len(frames) != 1 {
		t.Fatalf("sent %v, want one result", frames)
	}
	if result := frames[0].GetHandoverCheckResult(); result.GetId() != 1 || result.GetProblem() != "current" {
		t.Errorf("sent %v, want the current result with ID 1", result)
	}
}

func TestAgent_LimitsHandoverChecks(t *testing.T) {
	a, _ := newAgentWithAccounts(t, 1, 0, 1)
	openCheckSession(a)
	expectProblem := func(check *linkv1.HandoverCheck) {
		t.Helper()
		if len(sendHandoverCheck(a, check)) > 0 {
			t.Error("the check started")
		}
		frames, _ := drainSessionFrames(a)
		if len(frames) != 1 || frames[0].GetHandoverCheckResult().GetProblem() == "" {
			t.Errorf("sent %v, want a problem", frames)
		}
	}

	expectProblem(&linkv1.HandoverCheck{Resources: make([]*linkv1.DeployedResource, MaxHandoverResources+1)})
	expectProblem(&linkv1.HandoverCheck{Access: make([]*linkv1.Access, MaxHandoverReviews+1)})
	for range maxHandoverChecks {
		sendHandoverCheck(a, &linkv1.HandoverCheck{})
	}
	expectProblem(&linkv1.HandoverCheck{})
	for range maxHandoverChecks + 1 {
		sendHandoverCheck(a, &linkv1.HandoverCheck{})
	}
	if a.session.isOpen() {
		t.Error("the agent queues results without a limit for a bridge that does not read them")
	}
}
