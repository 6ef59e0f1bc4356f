package cache

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// readApplication is the only application in the reads scenario.
const readApplication = "fleet"

// viewPaths returns the REST paths that the scenario reads.
func viewPaths() []string {
	return []string{
		"/applications",
		"/applications/" + readApplication + "/clusters",
		"/applications/" + readApplication + "/serverGroups",
		"/serverGroups?" + url.Values{"applications": {readApplication}}.Encode(),
	}
}

// minReads is the number of times that each view is read regardless of the time limit.
const minReads = 10

// javaArgsForReads returns JVM arguments for a heap that fits responses of tens of megabytes, and for the JIT compiler
// that Clouddriver uses in production.
func javaArgsForReads() []string { return []string{"-Xmx3g", "-XX:TieredStopAtLevel=4"} }

// measureReads times Clouddriver's views of a large application, first on Fairlead's rows and then on the same content
// in the built-in provider's layout. The bridge is stopped so that it does not repair the rows.
func measureReads(ctx context.Context, b *bench) (err error) {
	if b.clouddriver == testenv.NoClouddriver {
		b.Logf("left out: there is no Clouddriver")
		return nil
	}
	groupsPerAccount := max(b.readGroups/b.readAccounts, 1)
	b.javaArgs = javaArgsForReads()
	defer func() { b.javaArgs = nil }()
	p, err := b.newFixture(ctx, b.readAccounts, b.clouddriver, func(_ int, c *fakekube.Cluster) {
		c.Populate(fakekube.Population{Applications: groupsPerAccount, Pods: 1, Application: readApplication,
			Pod: recordedPod})
	})
	if err != nil {
		return err
	}
	defer func() { err = joinErrors(err, p.close()) }()
	if err := p.awaitLive(ctx); err != nil {
		return err
	}
	if err := p.env.Stop(ctx, "bridge", 0, false); err != nil {
		return err
	}
	if _, err := p.readViews(ctx, 3, 0); err != nil { // warm up the JVM
		return err
	}
	ours, err := p.readViews(ctx, b.readRounds, b.readTime)
	if err != nil {
		return err
	}
	b.Logf("the rows become stock's")
	links, err := p.convertToStockLayout(ctx)
	if err != nil {
		return err
	}
	stock, err := p.readViews(ctx, b.readRounds, b.readTime)
	if err != nil {
		return err
	}
	b.Record(figure.Measurement{
		Description: fmt.Sprintf("%d server groups over %d accounts: links that became inline relationships",
			groupsPerAccount*b.readAccounts, b.readAccounts),
		Value: float64(links),
		Unit:  "links",
	})
	for _, view := range viewPaths() {
		l := figure.Measurement{
			Description: fmt.Sprintf("%s, %d times: p95 beside stock's rows", view, len(ours[view])),
			Value:       1000 * percentile(ours[view], 0.95),
			Unit:        "ms",
			Baseline:    1000 * percentile(stock[view], 0.95),
			Target:      "≤ 1.25×",
		}
		l.Met = figure.AtMost(l.Value, 1.25*l.Baseline)
		b.Record(l)
		b.Record(figure.Measurement{
			Description: view + ": p50",
			Value:       1000 * percentile(ours[view], 0.5),
			Unit:        "ms",
			Baseline:    1000 * percentile(stock[view], 0.5),
		})
	}
	return nil
}

// readViews reads the views in turn for the given number of rounds, and returns the latencies by view. It stops early
// after timeLimit, unless timeLimit is 0.
func (p *fixture) readViews(ctx context.Context, rounds int, timeLimit time.Duration) (map[string][]float64, error) {
	took := map[string][]float64{}
	begin, lastLogged := time.Now(), time.Now()
	for round := range rounds {
		if timeLimit > 0 && round >= minReads && time.Since(begin) > timeLimit {
			break
		}
		if time.Since(lastLogged) > 10*time.Second {
			p.bench.Logf("%d of %d rounds", round, rounds)
			lastLogged = time.Now()
		}
		for _, view := range viewPaths() {
			began := time.Now()
			var body json.RawMessage
			if err := p.env.REST().Get(ctx, view, &body); err != nil {
				return nil, err
			}
			took[view] = append(took[view], time.Since(began).Seconds())
			if view != "/applications" && len(body) < 1000 {
				return nil, fmt.Errorf("%s answers %s", view, body)
			}
		}
	}
	return took, nil
}

// convertToStockLayout moves every link into the body of its row, as the built-in provider stores it, and empties the
// link tables.
func (p *fixture) convertToStockLayout(ctx context.Context) (moved int, err error) {
	tables, err := readCacheTables(ctx, p.db)
	if err != nil {
		return 0, err
	}
	related := map[string]map[string][]string{}
	for _, t := range tables {
		if !isLinkTable(t.name) {
			continue
		}
		for _, row := range t.rows { // uuid, id, rel_id, rel_agent, rel_type, last_updated
			id, other, kind := row[1].(string), row[2].(string), row[4].(string)
			if related[id] == nil {
				related[id] = map[string][]string{}
			}
			related[id][kind] = append(related[id][kind], other)
			moved++
		}
	}
	for _, t := range tables {
		if isLinkTable(t.name) {
			if _, err := p.db.ExecContext(ctx, "TRUNCATE TABLE `"+t.name+"`"); err != nil {
				return moved, err
			}
			continue
		}
		if err := t.inlineRelationships(ctx, p.db, related); err != nil {
			return moved, err
		}
	}
	return moved, nil
}

// inlineRelationships rewrites the bodies of a table to include their relationships.
func (t *rawTable) inlineRelationships(ctx context.Context, db *sql.DB, related map[string]map[string][]string) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	for _, row := range t.rows { // id, agent, application, body_hash, body, last_updated
		id := row[0].(string)
		if related[id] == nil {
			continue
		}
		var body map[string]json.RawMessage
		var relationships map[string][]string
		if err := json.Unmarshal([]byte(row[4].(string)), &body); err != nil {
			return err
		}
		if err := json.Unmarshal(body["relationships"], &relationships); err != nil {
			return err
		}
		for kind, others := range related[id] {
			// Several accounts can have a row for the same logical resource. Each row lists only its own account's
			// members. For applications, the reader merges the rows.
			relationships[kind] = append(relationships[kind], idsOfAccount(others, row[1].(string))...)
		}
		if body["relationships"], err = json.Marshal(relationships); err != nil {
			return err
		}
		text, err := json.Marshal(body)
		if err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, "UPDATE `"+t.name+"` SET body = ? WHERE id = ? AND agent = ?", string(text),
			id, row[1]); err != nil {
			return err
		}
	}
	return tx.Commit()
}

// idsOfAccount returns the IDs that belong to the account of the caching agent that wrote a row. agent has the form
// "ACCOUNT/…", and IDs have the form "kubernetes.v2:…:ACCOUNT:…".
func idsOfAccount(ids []string, agent string) []string {
	account, _, _ := strings.Cut(agent, "/")
	unique := map[string]bool{}
	for _, id := range ids {
		if strings.Contains(id, ":"+account+":") {
			unique[id] = true
		}
	}
	return slices.Sorted(maps.Keys(unique))
}
