package fleet

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/internal/limits"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// unreachableKubeconfig points to an API server that does not exist. The idle agents never use it.
const unreachableKubeconfig = "{apiVersion: v1, kind: Config, current-context: c, " +
	"clusters: [{name: c, cluster: {server: 'https://127.0.0.1:1'}}], " +
	"contexts: [{name: c, context: {cluster: c, user: c}}], users: [{name: c, user: {token: t}}]}"

// addDynamicAccounts adds the dynamic accounts. They specify no zone, so the bridges choose an agent for each.
func (b *bench) addDynamicAccounts(ctx context.Context) error {
	if b.dynamic == 0 {
		return nil
	}
	client, err := b.env.Bridges[0].AdminClient()
	if err != nil {
		return err
	}
	definitions := make([]string, b.dynamic)
	for i := range definitions {
		name := fmt.Sprintf("fleet-given-%04d", i)
		text, err := json.Marshal(map[string]string{"name": name, "kubeconfigContents": unreachableKubeconfig})
		if err != nil {
			return err
		}
		definitions[i] = string(text)
	}
	if err := b.awaitQuiescence(ctx); err != nil {
		return err
	}
	began := time.Now()
	for batch := range slices.Chunk(definitions, limits.AccountsPerRequest) {
		resp, err := client.PutDynamicAccounts(ctx,
			connect.NewRequest(&adminv1.PutDynamicAccountsRequest{Definitions: batch, Activate: true}))
		if err != nil {
			return err
		}
		for _, result := range resp.Msg.GetResults() {
			if result.GetCode() != "created" {
				return fmt.Errorf("account %s: %s: %s", result.GetName(), result.GetCode(), result.GetReason())
			}
		}
	}
	if err := b.awaitConnected(ctx, b.accounts, ""); err != nil {
		return err
	}
	b.Record(figure.Measurement{Description: fmt.Sprintf("%d accounts are added at run time: all are connected", b.dynamic),
		Value: time.Since(began).Seconds(), Unit: "s"})
	var maxPerAgent float64
	if err := b.db.QueryRowContext(ctx, `SELECT MAX(n) FROM
 (SELECT COUNT(*) AS n FROM fairlead_session WHERE account LIKE 'fleet-%' GROUP BY session) AS each_agent`,
	).Scan(&maxPerAgent); err != nil {
		return err
	}
	b.Record(figure.Measurement{Description: "… accounts of the agent that has the most, beside an even share", Value: maxPerAgent,
		Baseline: float64((b.accounts + b.agents - 1) / b.agents)})
	return nil
}
