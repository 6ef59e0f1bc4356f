package search

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/testing/workloads"
	"github.com/fairlead/fairlead/proto/cats"
)

const (
	// Each account has ten applications, each with a Deployment, a Service, two ReplicaSets and six pods. One of the
	// applications is in all accounts, and the others are in the accounts of one region.
	applicationsPerAccount, podsPerApplication = 10, 6
	resourcesPerAccount                        = applicationsPerAccount * (4 + podsPerApplication)
	accountsPerRegion                          = 200
	globalApplication                          = "storefront"
	// In every outlierInterval accounts, one has a crash loop and one has the old version.
	outlierInterval = 67
	// environmentBytes gives a pod's row a size of about 3 kB.
	environmentBytes = 1800
	// templateAccount is replaced by the name of each account.
	templateAccount   = "template-account"
	accountsPerInsert = 10
)

func accountName(i int) string { return fmt.Sprintf("store-%05d", i) }

func regionalApplication(region, i int) string { return fmt.Sprintf("region%dservice%d", region, i) }

func imageName(application, version string) string {
	return "registry.example.com/shop/" + application + ":" + version
}

// variant is what distinguishes the resources of accounts.
type variant struct {
	region            int
	isOld, isCrashing bool
}

func variantOf(account int) variant {
	return variant{region: account / accountsPerRegion, isCrashing: account%outlierInterval == 0,
		isOld: account%outlierInterval == 1}
}

// templateRow is a row of templateAccount.
type templateRow struct {
	kind     cats.Type
	id, body string
}

// render returns the rows of a variant, as an agent renders them.
func (v variant) render() (rows []templateRow, err error) {
	renderer := cats.NewInventory(templateAccount, cats.Options{})
	for i := range applicationsPerAccount {
		name, version := globalApplication, "2.4.1"
		if i > 0 {
			name = regionalApplication(v.region, i)
		}
		if v.isOld {
			version = "1.9.0"
		}
		d := workloads.Deployment{Name: name, Namespace: "team-" + name, Images: []string{imageName(name, version)},
			PreviousImages: []string{imageName(name, "1.8.0")}, Pods: podsPerApplication,
			EnvironmentBytes: environmentBytes}
		if v.isCrashing && i < 2 {
			d.Crashing = 1
		}
		for _, manifest := range d.Manifests() {
			var object map[string]any
			if err := json.Unmarshal([]byte(manifest), &object); err != nil {
				return nil, err
			}
			changes, err := renderer.Put(object)
			if err != nil {
				return nil, err
			}
			for _, c := range changes {
				if c.Kind != cats.PutRow || c.Key.Type == cats.Clusters {
					continue
				}
				id, err := c.Key.ID(templateAccount)
				if err != nil {
					return nil, err
				}
				rows = append(rows, templateRow{c.Key.Type, id, string(c.Body)})
			}
		}
	}
	return rows, nil
}

// populate inserts the rows of all accounts. It omits the links and Spinnaker's clusters, which the measured pages do
// not read. The agent's own rows have already created the tables.
func (b *bench) populate(ctx context.Context) error {
	config, err := mysql.ParseDSN(b.env.MySQL.DSN)
	if err != nil {
		return err
	}
	config.InterpolateParams = true
	db, err := sql.Open("mysql", config.FormatDSN())
	if err != nil {
		return err
	}
	defer db.Close()
	templates := map[variant][]templateRow{}
	for i := range b.accounts {
		if v := variantOf(i); templates[v] == nil {
			if templates[v], err = v.render(); err != nil {
				return err
			}
		}
	}
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(3)
	for first := 0; first < b.accounts; first += accountsPerInsert {
		group.Go(func() error {
			return insertAccounts(groupCtx, db, templates, first, min(first+accountsPerInsert, b.accounts))
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	// A long-lived database has statistics, and has written its pages.
	tables := "cats_v1_pod, cats_v1_replicaSet, cats_v1_deployment, cats_v1_service, cats_v1_applications"
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, statement := range []string{"ANALYZE TABLE " + tables, "FLUSH TABLES " + tables + " FOR EXPORT",
		"UNLOCK TABLES"} {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return awaitIdleDatabase(ctx, conn)
}

// awaitIdleDatabase waits until MariaDB has all but stopped writing pages. The bridge's heartbeats never stop.
func awaitIdleDatabase(ctx context.Context, conn *sql.Conn) error {
	const interval, maxPages = 2 * time.Second, 100
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for previous := -1; ; {
		var name string
		var written int
		err := conn.QueryRowContext(ctx, "SHOW GLOBAL STATUS LIKE 'Innodb_pages_written'").Scan(&name, &written)
		if err != nil {
			return fmt.Errorf("cannot read how many pages the database has written: %w", err)
		}
		if previous >= 0 && written-previous <= maxPages {
			return nil
		}
		previous = written
		if err := backoff.Sleep(ctx, interval); err != nil {
			return fmt.Errorf("the database is still writing the inserted rows: %w", err)
		}
	}
}

func insertAccounts(ctx context.Context, db *sql.DB, templates map[variant][]templateRow, first, end int) error {
	const tuple, columns = ",(?,?,?,?,?)", 5
	argsByKind, now := map[cats.Type][]any{}, time.Now().UnixMilli()
	for i := first; i < end; i++ {
		name := accountName(i)
		for _, row := range templates[variantOf(i)] {
			body := strings.ReplaceAll(row.body, templateAccount, name)
			hash := sha256.Sum256([]byte(body))
			argsByKind[row.kind] = append(argsByKind[row.kind], strings.ReplaceAll(row.id, templateAccount, name),
				cats.AgentName(name, row.kind, false), hex.EncodeToString(hash[:]), body, now)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(argsByKind)) {
		args := argsByKind[kind]
		if _, err := db.ExecContext(ctx, "INSERT INTO "+cats.TableName("", kind, false)+
			" (id, agent, body_hash, body, last_updated) VALUES "+strings.Repeat(tuple, len(args)/columns)[1:],
			args...); err != nil {
			return fmt.Errorf("cannot insert rows of type %s: %w", kind, err)
		}
	}
	return nil
}
