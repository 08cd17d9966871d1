// Writes to a PostgreSQL table, in prepared transactions. This file has the two-phase commit,
// table.go describes the table, and rows.go writes and reads its rows.
package main

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"weir"
	"weir/weirnet"
)

func init() {
	about := weir.About{Name: "postgres-go", Needs: []weir.Need{weir.NeedTCP("It connects to `host`.")}}
	weir.Export(weir.Table[Postgres](about, "empty/1"))
}

func main() {}

// A transaction inserts its label as committed. An abort inserts it first, or waits for the end of
// that transaction. So the label tells for ever how a transaction has ended.
const (
	createLabels = `rollback; begin; select pg_advisory_xact_lock(hashtext('weir_labels'));
		create table if not exists weir_labels (label text primary key, committed bool); commit`
	claimLabel = "insert into weir_labels values ($1, $2) on conflict do nothing"
)

var ctx = context.Background()

type Postgres struct {
	Host, Database, User, Password, Table string
	Port                                  uint16 `default:"5432"`
	db                                    *pgx.Conn
}

func (p *Postgres) Open(weir.Setup) (weir.Profile, error) {
	server := net.JoinHostPort(p.Host, fmt.Sprint(p.Port))
	config, err := pgx.ParseConfig("postgres://weir@" + server + "?lock_timeout=5s&DateStyle=ISO")
	if err != nil {
		return weir.Profile{}, weir.Errorf(weir.Refused, "`host` is no valid name or address")
	}
	config.Database, config.User, config.Password = p.Database, p.User, p.Password
	config.DialFunc, config.LookupFunc = weirnet.DialContext, weirnet.LookupHost
	p.db, err = pgx.ConnectConfig(ctx, config)
	target := fmt.Sprintf("postgres://%s/%s/%s", server, p.Database, p.Table)
	return weir.Profile{Target: target, MaxBatchRecords: 2000}, classify(err)
}

func (p *Postgres) Execute(statement string) error {
	_, err := p.db.Exec(ctx, statement)
	return classify(err)
}

func (p *Postgres) Begin(transaction weir.Transaction) error {
	if err := p.Execute(createLabels + "; begin"); err != nil {
		return err
	}
	inserted, err := p.db.Exec(ctx, claimLabel, transaction.Label, true)
	if err == nil && inserted.RowsAffected() == 0 {
		return weir.Errorf(weir.Conflict, "the label %s is taken", transaction.Label)
	}
	return classify(err)
}

// Precommit needs no escapes, because a label has only letters, digits and hyphens.
func (p *Postgres) Precommit(label string) (weir.Prepared, error) {
	return weir.Prepared{}, p.Execute("prepare transaction '" + label + "'")
}

func (p *Postgres) Commit(transaction weir.Transaction, handle []byte) (weir.Verdict, error) {
	if len(handle) > 0 {
		return weir.Unknown, weir.Errorf(weir.Broken, "the handle does not belong to %s", transaction.Label)
	}
	return p.settle("commit", transaction.Label)
}

func (p *Postgres) Abort(transaction weir.Transaction) error {
	verdict, err := p.settle("rollback", transaction.Label)
	if err == nil && verdict == weir.AlreadyCommitted {
		return weir.Errorf(weir.Conflict, "%s is committed", transaction.Label)
	}
	return err
}

// settle ends a prepared transaction, or finds out how it has ended.
func (p *Postgres) settle(action, label string) (weir.Verdict, error) {
	const notPrepared = "42704"
	if err := p.Execute(createLabels); err != nil {
		return weir.Unknown, err
	}
	if err := p.Execute(action + " prepared '" + label + "'"); err == nil && action == "commit" {
		return weir.Committed, nil
	} else if err != nil && weir.AsError(err).Code != notPrepared {
		return weir.Unknown, err
	}
	var committed bool
	_, err := p.db.Exec(ctx, claimLabel, label, false)
	if err == nil {
		err = p.db.QueryRow(ctx, "select committed from weir_labels where label = $1", label).Scan(&committed)
	}
	if committed {
		return weir.AlreadyCommitted, nil
	}
	return weir.Lost, classify(err)
}

// classify gives an error its kind, by the class of its SQLSTATE.
func classify(err error) error {
	refusal, found := errors.AsType[*pgconn.PgError](err)
	if err == nil {
		return nil
	} else if !found {
		return weir.Errorf(weir.Unavailable, "%w", err)
	}
	kinds := map[string]weir.Kind{"22": weir.BadData, "23": weir.BadData, "28": weir.Refused, "3D": weir.Refused, "42": weir.Refused}
	failure := weir.Errorf(kinds[refusal.Code[:2]], "%s", refusal.Message).WithCode(refusal.Code)
	if refusal.Code == "40P01" || refusal.Code == "55P03" {
		return failure.WithCause(weir.CauseLockConflict)
	}
	return failure
}
