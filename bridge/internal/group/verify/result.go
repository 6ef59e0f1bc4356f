package verify

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/redact"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file determines the result of a Job and its reason.

const (
	// defaultFailAfter is the limit for a definite cause if neither the Job nor the account has a limit.
	defaultFailAfter = time.Minute
	// maxMessageLength limits the cluster's text in a reason, in characters.
	maxMessageLength = 800
)

var (
	// confidentialJobPattern matches the JSON of a Job whose pods get a Secret or report their log.
	confidentialJobPattern = regexp.MustCompile(
		`"(secret|secretRef|secretKeyRef|secretProviderClass)":|"FallbackToLogsOnError"`)
	// separatorPattern matches terminal escape sequences, invisible characters and white space.
	separatorPattern = regexp.MustCompile(`(\x1b\[[0-9;]*[A-Za-z]|[\pC\pZ])+`)
)

func (j *jobRun) assess(ctx context.Context, live kube.Object, causes []*linkv1.Cause) rollout.Result {
	policy := j.Policy.For(j.Action.Member)
	policy.FailAfter = cmp.Or(policy.FailAfter, defaultFailAfter)
	status := policy.Assess(live, causes)
	problem := rollout.Problemf(reasoncode.VerificationFailed, "failed")
	// FailureTarget precedes Failed by the time that the pods take to terminate.
	failure, isComplete := findCondition(live, "Failed", "FailureTarget"), findCondition(live, "Complete") != nil
	switch {
	case failure.StringField("reason") == "DeadlineExceeded":
		if problem = j.timeoutProblem(); len(causes) == 0 {
			status.Summary = ""
		}
	case failure != nil && status.State != health.Failed && len(causes) == 0:
		status.Summary = failure.StringField("message")
	case failure != nil || status.State == health.Failed:
	case isComplete && live.NestedObject("status").IntField("succeeded") > 0:
		return rollout.Result{Code: rollout.Success}
	case isComplete:
		status.Summary = "it completed without running a pod"
	case status.IsDegraded:
		problem = j.withMessage(rollout.Problemf(status.ReasonCode(), "cannot start"), status.Summary,
			j.step.MayTouchSecret)
		problem.IsDegraded = true
		return pending(problem)
	default:
		return pending(j.runningProblem())
	}
	// If the pods cannot be read, the Job's status is the reason.
	pods, _ := j.Client.ListObjects(ctx, j.Action.Member, kube.Ref{Kind: "pod", Namespace: live.Ref().Namespace},
		cmp.Or(live.PodSelector(), "job-name="+j.step.Ref.Name))
	message := lastTerminationMessage(pods)
	mayQuoteCredentials := message != "" && confidentialJobPattern.Match(kube.Manifests(j.step.Op))
	isConfidential := j.step.MayTouchSecret || mayQuoteCredentials
	return rollout.Result{Problem: j.withMessage(problem, cmp.Or(message, status.Summary), isConfidential)}
}

func (j *jobRun) runningProblem() rollout.Problem {
	problem := rollout.Problemf(reasoncode.Verifying, "is running (timeout %s)", j.timeout())
	problem.Summary = problem.Reason
	return problem
}

func (j *jobRun) timeoutProblem() rollout.Problem {
	return rollout.Problemf(reasoncode.VerificationTimeout, "did not finish within %s (spec.activeDeadlineSeconds)",
		j.timeout())
}

// withMessage appends text from the cluster to a problem, as one line without the values of the plan's Secrets.
// Confidential text goes only to the caller, because it may quote other Secrets.
func (j *jobRun) withMessage(p rollout.Problem, text string, isConfidential bool) rollout.Problem {
	for _, step := range j.Plan.AllSteps() {
		if step.MayTouchSecret {
			text = redact.Text(step.Op, text)
		}
	}
	switch text = truncate.Message(strings.TrimSpace(separatorPattern.ReplaceAllString(text, " ")), maxMessageLength); {
	case text == "":
	case isConfidential:
		p.Detail = p.Reason + ": " + text
		p.Reason += " (details omitted: may contain Secret data)"
	default:
		p.Reason += ": " + text
	}
	p.Summary = p.Reason
	return p
}

// findCondition returns a true condition with one of the types, or nil.
func findCondition(job kube.Object, types ...string) kube.Object {
	for _, c := range job.NestedObject("status").ListField("conditions") {
		if c.StringField("status") == "True" && slices.Contains(types, c.StringField("type")) {
			return c
		}
	}
	return nil
}

// lastTerminationMessage returns the latest message of a container that has failed, or "".
func lastTerminationMessage(pods []kube.Object) string {
	var last kube.Object
	for _, pod := range pods {
		status := pod.NestedObject("status")
		for _, c := range append(status.ListField("initContainerStatuses"), status.ListField("containerStatuses")...) {
			exit := c.NestedObject("state", "terminated")
			if exit.IntField("exitCode") != 0 && strings.TrimSpace(exit.StringField("message")) != "" &&
				exit.StringField("finishedAt") >= last.StringField("finishedAt") {
				last = exit
			}
		}
	}
	return last.StringField("message")
}
