package pipelines

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// awaitHistory waits until the history has a finished change in each of the clusters for the execution ID that Deck
// shows. It returns the operations and the receipts of the execution.
func (c *testCase) awaitHistory(
	e *orca.Execution, clusters ...int,
) (operations []*adminv1.Operation, receipts []string) {
	c.t.Helper()
	must.Eventually(c.t, *caseTimeout, "the history has the changes of the execution", func() bool {
		list, err := c.admin.ListOperations(c.ctx,
			connect.NewRequest(&adminv1.ListOperationsRequest{Execution: e.ID, Limit: 1000}))
		must.NoError(c.t, err)
		signed, err := c.admin.ListReceipts(c.ctx, connect.NewRequest(&adminv1.ListReceiptsRequest{Execution: e.ID}))
		must.NoError(c.t, err)
		operations, receipts = list.Msg.GetOperations(), signed.Msg.GetReceipts()
		return !slices.ContainsFunc(clusters, func(n int) bool {
			account := c.clusters[n].account
			return !slices.ContainsFunc(operations, func(o *adminv1.Operation) bool {
				return o.GetAccount() == account && o.GetMutation() && o.GetFinished() != nil
			}) || !strings.Contains(strings.Join(receipts, "\n"), fmt.Sprintf("%q", account))
		})
	})
	return operations, receipts
}

func historyByExecution(c *testCase) {
	e := c.runToSuccess(c.deploy(c.deployment("web:1")))
	check := func(record any, execution, gotApplication, group string) {
		if !strings.HasPrefix(execution, e.ID+":") || gotApplication != application ||
			c.isGroup() && group != c.account || !c.isGroup() && group != "" {
			c.t.Errorf("want execution %s, application %s and the group, if any; got %v", e.ID, application, record)
		}
	}
	operations, receipts := c.awaitHistory(e, c.members...)
	for _, o := range operations {
		check(o, o.GetExecution(), o.GetApplication(), o.GetGroup())
	}
	for _, line := range receipts {
		var receipt struct{ Execution, Application, Group string }
		must.NoError(c.t, json.Unmarshal([]byte(line), &receipt))
		check(line, receipt.Execution, receipt.Application, receipt.Group)
	}
}

// Only the second cluster's account opts in to log lines.
func logLinesStayInStage(c *testCase) {
	if c.isGroup() {
		c = c.newCase(c.t, withoutCanaryGroup, second, third)
	} else {
		c = c.newCase(c.t, c.clusters[second].account, second)
	}
	e := c.runToFailure(c.deploy(c.deployment(crashingImage)))
	c.t.Log(e)
	if !c.isGroup() { // The error of a rollout is stored in the journal, so it has no log lines.
		c.expectError(e, crashLogLine)
	}
	status, err := c.readStatus(c.ctx, c.newClient(), c.account, "deployment web")
	if err != nil || !strings.Contains(status.Failed.Message, crashLogLine) {
		c.t.Errorf("want a failed status with log lines, got %+v: %v", status, err)
	}

	operations, receipts := c.awaitHistory(e, second)
	stored := map[string]string{"history": fmt.Sprint(operations), "receipts": fmt.Sprint(receipts)}
	if c.isGroup() {
		stored["journal"] = awaitRollout(c, e, "exists", func(*adminv1.Rollout) bool { return true }).String()
	}
	for _, file := range []string{c.env.Bridges[0].Log, c.env.Agents[second].Log} {
		log, err := os.ReadFile(file)
		must.NoError(c.t, err)
		stored[file] = string(log)
	}
	for place, text := range stored {
		if strings.Contains(text, crashLogLine) {
			c.t.Errorf("a container log line is in %s", place)
		}
	}
}
