package verify

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// watchTimeout is how long an agent waits for a Job to change before it responds to a read.
	watchTimeout = 5 * time.Second
	// resultTimeout is how long after a Job's deadline its result may take to arrive.
	resultTimeout = 15 * time.Second
	// writeTimeout limits the creation of a Job, and the deletion of a member's Jobs.
	writeTimeout = member.ReconnectTimeout
	// maxRetries limits how often the creation of a Job is repeated after a transient error.
	maxRetries = 10
)

// Runner runs one Verify action.
type Runner struct {
	// Client must not have a shared decoder.
	Client member.Client
	Action rollout.Verify
	Plan   *plan.Plan
	Policy readiness.PolicyFunc
	// Admit is called just before a Job is created. Any result other than a success ends the action.
	Admit      func() rollout.Result
	OnProgress func(createdJobCount int, problem rollout.Problem)
}

// Run runs the Jobs one after another, until one does not pass.
func (r Runner) Run(ctx context.Context) rollout.Result {
	r.Client = r.Client.ForPolling().WithRepeatedReads()
	result := rollout.Result{
		Problem: rollout.Problemf(reasoncode.PlanningFailed, "the plan no longer has its verification Jobs"),
	}
	for i := max(r.Action.CreatedJobCount-1, 0); r.Plan != nil && i < len(r.Plan.Verifications); i++ {
		j := &jobRun{Runner: r, step: r.Plan.Verifications[i], index: i, wasCreated: i < r.Action.CreatedJobCount}
		if result = j.run(ctx); result.Code != rollout.Success {
			break
		}
	}
	return result
}

// jobRun is the state of one Job. Its methods return the code Unknown while the Job has no result.
type jobRun struct {
	Runner

	step       plan.Step
	index      int
	wasCreated bool
	// attempt counts the creations that an agent has reported as interrupted or failed.
	attempt         int
	resourceVersion string
}

func (j *jobRun) run(ctx context.Context) rollout.Result {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := j.timeout() + resultTimeout
	timer := time.AfterFunc(timeout, cancel)
	defer timer.Stop()

	prefix := "verification " + j.step.Ref.String() + " "
	var reported rollout.Problem
	for ctx.Err() == nil {
		start, version := time.Now(), j.resourceVersion
		result := j.poll(ctx)
		if result.Code != rollout.Unknown {
			result.Problem = result.WithPrefix(prefix)
			return result
		}
		if !j.Client.AgentExpectedAt().Before(start) {
			timer.Reset(timeout) // Kubernetes still enforces the Job's own deadline.
		}
		if result.Problem != reported && ctx.Err() == nil {
			count := j.index
			if reported = result.Problem; j.wasCreated {
				count++
			}
			j.OnProgress(count, reported.WithPrefix(prefix))
		}
		// Avoid a busy loop if the agent is disconnected.
		if j.resourceVersion == version {
			_ = backoff.Sleep(ctx, member.RetryInterval-time.Since(start)) // The loop checks ctx.
		}
	}
	problem := j.timeoutProblem()
	if reported.ReasonCode != reasoncode.Verifying {
		problem.Reason += "; it " + cmp.Or(reported.Reason, "cannot be read")
	}
	return rollout.Result{Problem: problem.WithPrefix(prefix)}
}

func (j *jobRun) timeout() time.Duration {
	seconds := j.step.Manifest.NestedObject("spec").IntField("activeDeadlineSeconds")
	return time.Duration(min(seconds, math.MaxInt32)) * time.Second
}

// poll reads the Job, and creates it if it has never existed.
func (j *jobRun) poll(ctx context.Context) rollout.Result {
	get := member.NewGet(j.step.Ref)
	if get.Diagnose = true; j.resourceVersion != "" {
		get.WaitAfterVersion, get.WaitMs = j.resourceVersion, uint32(watchTimeout.Milliseconds())
	}
	switch live, read := j.Client.GetObject(ctx, j.Action.Member, get); {
	case !read.OK():
		return pending(read.ToPollProblem(false).WithPrefix("cannot be read: "))
	case live != nil:
		j.wasCreated, j.resourceVersion = true, live.ResourceVersion()
		return j.assess(ctx, live, read.Outcome.GetCauses())
	case j.wasCreated:
		return rollout.Result{
			Problem: rollout.Problemf(reasoncode.VerificationFailed, "was deleted before its result was known"),
		}
	}
	return j.create(ctx)
}

func (j *jobRun) create(ctx context.Context) rollout.Result {
	const failurePrefix = "cannot be created: "
	// Wait for capacity first, because the rollout can stop during that wait.
	client, release, err := j.Client.Admit(ctx, j.Action.Member)
	if err != nil {
		return pending(rollout.Problemf(reasoncode.RequestFailed, failurePrefix+"%s", err))
	}
	defer release()
	if r := j.Admit(); r.Code != rollout.Success {
		return rollout.Result{Code: r.Code, Problem: r.WithPrefix(failurePrefix)}
	}
	// Finish the request even if the rollout stops. Otherwise, the Job could appear after its deletion.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout)
	defer cancel()
	// Every owner of the rollout uses the same IDs, so the agent recognizes a creation that the journal has missed.
	id := fmt.Sprintf("%.16x", sha256.Sum256(fmt.Append(nil, j.step.Ref.Key(), "/", j.Action.Member, "/", j.attempt)))
	result := client.Write(ctx, j.Action.Member, j.step.Op, id)
	if result.OK() || result.FailedWith("AlreadyExists") ||
		result.Outcome.GetState() == linkv1.Outcome_STATE_RESULT_LOST {
		j.wasCreated = true
		return pending(j.runningProblem())
	}
	problem := result.ToProblem(nil, j.step.MayTouchSecret).WithPrefix(failurePrefix)
	switch {
	// Another attempt cannot run the Job twice: its name is fixed, and it exists for an hour after it has ended.
	case result.Outcome.GetState() == linkv1.Outcome_STATE_DONE && (!result.IsTransient() || j.attempt >= maxRetries):
		return rollout.Result{Problem: problem}
	case result.Outcome != nil:
		j.attempt++
	}
	return pending(problem)
}

func pending(problem rollout.Problem) rollout.Result {
	return rollout.Result{Code: rollout.Unknown, Problem: problem}
}

// DeleteJobs deletes a member's verification Jobs and their pods.
func DeleteJobs(ctx context.Context, client member.Client, account string, jobs []plan.Step) error {
	client, release, err := client.Admit(ctx, account)
	if err != nil {
		return err
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for _, job := range jobs {
		op := &linkv1.Operation{Caller: job.Op.GetCaller(), Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{
			Kind: job.Ref.Kind, Namespace: job.Ref.Namespace, Name: job.Ref.Name, IgnoreNotFound: true,
			Cascade: "background", GracePeriodSeconds: -1,
		}}}
		if result := client.Retry(ctx, func(int) member.Result {
			return client.Write(ctx, account, op, "")
		}); !result.OK() {
			err = errors.Join(err, fmt.Errorf("%s: %s", job.Ref, result.ToProblem(nil, job.MayTouchSecret).Reason))
		}
	}
	return err
}
