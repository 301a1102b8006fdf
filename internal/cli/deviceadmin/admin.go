// SPDX-License-Identifier: Apache-2.0

// Package deviceadmin implements "edgebft cluster device". Call [Open] for a cluster's directory, turn the operator's
// input into entries with [Roster.Enrolments] or [Roster.Revocations], and pass them to [Admin.Submit].
package deviceadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/cluster/clusterclient"
	"github.com/edgebft/edgebft/internal/cluster/registry"
	"github.com/edgebft/edgebft/internal/contract/device"
)

// requestTimeout bounds the wait for each result.
const requestTimeout = time.Minute

// Admin is a connection to a cluster, under the identity of its operator.
type Admin struct {
	Roster    Roster
	Authority *device.Authority

	dir            string
	conn           *clusterclient.Conn
	releaseDirLock func()
}

// Open connects to the cluster in dir and reads its devices.
func Open(ctx context.Context, dir string, own *registry.Own, logger *slog.Logger) (*Admin, error) {
	if _, err := os.Stat(filepath.Join(dir, cluster.ClusterFile)); err != nil {
		return nil, exit.Errorf(exit.Usage, "%s holds no cluster; give the cluster's directory as the first argument", dir)
	}
	operator := filepath.Join(dir, deploy.OperatorName(0))
	if _, err := os.Stat(operator); err != nil {
		return nil, exit.Errorf(exit.Usage, "%s is missing; %w", operator, clusterclient.ErrClusterVersion)
	}
	// Lock out concurrent reconfigurations. A reconfiguration releases the operator's identity between its steps, and
	// would fail if this command took the identity then.
	release, err := (&deploy.Cluster{Cluster: &node.Cluster{Dir: dir}}).Reserve()
	if err != nil {
		return nil, err
	}
	a := &Admin{dir: dir, releaseDirLock: release}
	id, err := clusterclient.LoadOperator(operator, own, logger)
	if err != nil {
		release()
		return nil, exit.Wrap(exit.Usage, err)
	}
	if a.conn, err = clusterclient.Dial(ctx, id); err != nil {
		release()
		return nil, err
	}
	if err := a.readRoster(ctx); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

func (a *Admin) readRoster(ctx context.Context) error {
	_, err := device.ReadRoster(0, func(op []byte) ([]byte, error) { return a.invoke(ctx, op) }, a.Roster.add)
	if err != nil && !errors.Is(err, device.ErrUnsupported) {
		return err
	}
	var tooOld error
	a.Authority, tooOld = a.conn.Authority() // reading the roster has updated the connection's epoch
	return exit.Wrap(exit.Usage, cmp.Or(tooOld, err))
}

func (a *Admin) invoke(ctx context.Context, op []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	result, err := a.conn.Invoke(ctx, op)
	if err != nil {
		return nil, fmt.Errorf("%w; check edgebft cluster status, and rerun the command to resume", err)
	}
	return result, nil
}

// Close releases the operator's identity and the cluster's directory.
func (a *Admin) Close() error {
	defer a.releaseDirLock()
	return a.conn.Close()
}

// Submit sends the entries to the cluster, in batches of up to device.MaxEntries. It is safe to call again after an
// interruption. If approvals are missing, it writes ProposalFile and returns an error.
func (a *Admin) Submit(ctx context.Context, entries []device.Entry) error {
	if a.Roster.CountNew(entries) == 0 {
		return nil
	}
	p, path := newProposal(a.Authority, entries), filepath.Join(a.dir, ProposalFile)
	saved, err := ReadProposal(path)
	resumed := err == nil && saved.Cluster == p.Cluster && slices.Equal(saved.Entries(), entries)
	if resumed {
		p.Signatures = saved.Signatures
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if private, err := deploy.ReadSecret(filepath.Join(a.dir, deploy.AdministratorFile)); err == nil {
		p.Sign(private)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if missing := p.Missing(); missing != "" {
		if saved != nil && p.discardsApprovalsOf(saved) && a.Roster.CountNew(saved.Entries()) > 0 {
			return exit.Errorf(exit.Usage, "%s has approvals for another change; "+
				"complete that change or move the file away, then rerun this command", path)
		}
		if err := p.Write(path); err != nil {
			return err
		}
		return exit.Errorf(exit.Usage, "%s. Have the administrators sign it in turn, then rerun this command. "+
			"To sign: edgebft cluster device approve %s --key FILE", missing, path)
	}
	for _, c := range p.changes() {
		result, err := a.invoke(ctx, c.Encode())
		if err != nil {
			return err
		}
		switch device.DecodeReply(result).Status {
		case device.Executed:
		case device.OverBudget:
			return fmt.Errorf("the enrolment would exceed the state's budget; delete data, or raise the budget with "+
				"edgebft cluster upgrade %s --set state_budget=SIZE, and rerun this command", a.dir)
		default:
			return errors.New("the replicas rejected the approvals, so the administrators have changed; rerun the command")
		}
	}
	if resumed {
		return os.Remove(path)
	}
	return nil
}
