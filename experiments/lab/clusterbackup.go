// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/remote"
	"github.com/edgebft/edgebft/internal/app/founders"
)

// BackupOptions are the flags of edgebft cluster backup and its subcommand.
type BackupOptions struct {
	// Dir is the directory of the cluster, File the backup.
	Dir, File string
	// Cluster is the directory of the cluster that the backup must belong to. Anchor identifies that cluster by its trust
	// anchor instead. If both are empty, the keys inside the backup are trusted.
	Cluster, Anchor string
	// Offline is the directory of a stopped replica to read the state from. TrustReplica lets the verification accept a
	// backup that was taken this way.
	Offline      string
	TrustReplica bool
	// SSHConfig is a file for ssh -F, to fetch the files of deployed portals.
	SSHConfig string
	// NoPortals omits the files of portals.
	NoPortals bool
}

// ClusterBackup copies the state of a running cluster to a file.
func ClusterBackup(ctx context.Context, w IO, o BackupOptions) error {
	c, _, err := openCluster(w, o.Dir)
	if err == nil {
		err = c.CheckBackup(o.File) // before any replica is contacted
	}
	if err == nil && o.Offline == "" {
		c, _, err = openToRead(ctx, w, o.Dir)
	}
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	complete := o.Offline == ""
	opt := deploy.BackupOptions{NoPortals: o.NoPortals, Logger: warningLogger(w.Err), Offline: o.Offline, Prepare: func() {
		if err := remote.FetchPortalFiles(ctx, c.Cluster, w.completeSSHOptions(remote.Options{SSHConfig: o.SSHConfig})); err != nil {
			complete = false
			fmt.Fprintf(w.Err, "warning: the backup has only the portal files that are already in %s: %v\n", o.Dir, err)
		}
	}}
	if w.Terminal && !w.Quiet {
		opt.Progress = func(bytes int64) { fmt.Fprintf(w.Err, "\rbackup  %d MB ", bytes/1e6) }
		defer fmt.Fprint(w.Err, "\r\033[K")
	}
	b, err := c.Backup(ctx, o.File, opt)
	if err != nil && ctx.Err() != nil {
		return exit.Errorf(exit.Interrupted, "interrupted; %s was not written", o.File)
	}
	if err != nil {
		return err
	}
	if now := c.Record().Epoch; b.Epoch < now {
		fmt.Fprintf(w.Err, "warning: the replica stopped in epoch %d, but the cluster reached epoch %d; another replica has a later state\n", b.Epoch, now)
	}
	if complete {
		if err := c.WriteBackupMetrics(b); err != nil {
			fmt.Fprintln(w.Err, "warning: cannot record the time of the backup:", err)
		}
	}
	return printBackup(w, b, "certificate verified with the keys of "+o.Dir)
}

// BackupVerify verifies a backup against the certificate that it contains.
func BackupVerify(w IO, o BackupOptions) error {
	anchor, trustNote, err := o.trustAnchor(w)
	if err != nil {
		return err
	}
	b, err := deploy.RestoreOptions{Anchor: anchor, TrustReplica: o.TrustReplica}.Verify(o.File, w.catalog())
	if err != nil {
		return err
	}
	return printBackup(w, b, trustNote)
}

// trustAnchor returns the trust anchor of the cluster that the backup must belong to, and a note that tells the user
// which keys the verification trusts.
func (o *BackupOptions) trustAnchor(w IO) (anchor, trustNote string, err error) {
	switch {
	case o.Cluster != "":
		c, _, err := openCluster(w, o.Cluster)
		if err != nil {
			return "", "", err
		}
		return c.Anchor(), "certificate verified with the keys of " + o.Cluster, nil
	case o.Anchor != "":
		if b, err := hex.DecodeString(o.Anchor); err != nil || len(b) != sha256.Size {
			return "", "", exit.Errorf(exit.Usage, "%q is not a valid trust anchor; pass all 64 hexadecimal digits that cluster backup printed", o.Anchor)
		}
		return strings.ToLower(o.Anchor), "certificate verified against the trust anchor", nil
	}
	return "", "certificate verified only with the keys in the file itself, which could be forged; use --cluster or --anchor to authenticate them", nil
}

func printBackup(w IO, b *deploy.Backup, trustNote string) error {
	if w.JSON {
		return w.printJSON(b)
	}
	fmt.Fprintf(w.Out, "%s: the state after request %d of cluster %d, in epoch %d, taken %s\n", b.File, b.Height, b.Cluster, b.Epoch, b.Taken.Format(time.RFC3339))
	fmt.Fprintf(w.Out, "%s, with a state of %s; signed by %d replicas: %s\n", formatBytes(b.FileBytes), formatBytes(b.Bytes), b.Signers, trustNote)
	if b.Tentative {
		fmt.Fprintln(w.Out, "the cluster has not confirmed this state: it may include requests that were never answered")
	}
	if b.Portals > 0 {
		fmt.Fprintf(w.Out, "includes the device descriptions and private broker keys of %d portals; keep the file private\n", b.Portals)
	}
	fmt.Fprintf(w.Out, "anchor %s\n", b.Anchor)
	return nil
}

func formatBytes(bytes int64) string {
	if bytes < 1e6 {
		return fmt.Sprintf("%.1f kB", float64(bytes)/1e3)
	}
	return fmt.Sprintf("%.1f MB", float64(bytes)/1e6)
}

// RestoreOptions are the flags of edgebft cluster restore.
type RestoreOptions struct {
	BackupOptions
	// Keys is a directory with the key files of the validators of a production marketplace.
	Keys string
	// Hosts, Port, Fsync and Log have the same meaning as in ClusterOptions.
	Hosts      []string
	Port       int
	Fsync, Log string
	// Seen is a ledger height that the old cluster is known to have reached, or 0 if none is known.
	Seen uint64
	// ClusterVersion is the version of the new cluster, or 0 for the newest.
	ClusterVersion int
}

// ClusterRestore creates a cluster that resumes from a backup.
func ClusterRestore(w IO, o RestoreOptions) error {
	anchor, trustNote, err := o.trustAnchor(w)
	if err != nil {
		return err
	}
	var seeds [][32]byte
	if o.Keys != "" {
		if seeds, err = founders.ReadSeeds(o.Keys); err != nil {
			return exit.Wrap(exit.Usage, err)
		}
	}
	b, err := deploy.Restore(o.File, o.Dir, w.catalog(), deploy.RestoreOptions{
		Anchor: anchor, TrustReplica: o.TrustReplica, Host: "127.0.0.1", Port: o.Port, Hosts: o.Hosts, Fsync: o.Fsync, Log: o.Log, Now: time.Now(), Seeds: seeds,
		ClusterVersion: o.ClusterVersion,
	})
	if err != nil {
		return err
	}
	lost := uint64(0)
	if o.Seen > b.Height {
		lost = o.Seen - b.Height
	}
	c, _, err := openCluster(w, o.Dir)
	if err != nil {
		return err
	}
	if b.Peers > 0 {
		fmt.Fprintf(w.Err, "warning: this ledger belongs to a federation, and the new cluster permanently freezes its peers "+
			"(%d in total). No payment passes until the administrators reconnect it; see docs/operations/federation.md#restore\n",
			b.Peers)
	}
	missing := missingKeyFiles(o.Dir, len(c.Replicas))
	if w.JSON {
		return w.printJSON(struct {
			Cluster string         `json:"cluster"`
			From    *deploy.Backup `json:"from"`
			Lost    uint64         `json:"lost"`
			Missing []string       `json:"missing_seeds"`
		}{o.Dir, b, lost, missing})
	}
	if err := printBackup(w, b, trustNote); err != nil {
		return err
	}
	start := "up"
	if len(o.Hosts) > 0 {
		start = "deploy"
	}
	fmt.Fprintf(w.Out, "%s: created a cluster from the backup, with a new id and new keys; next: edgebft cluster %s %s\n", o.Dir, start, o.Dir)
	printMissingKeyFiles(w, missing)
	var clients []string
	for i := range c.Clients {
		clients = append(clients, deploy.ClientsName(i))
	}
	if len(clients) > 0 {
		fmt.Fprintf(w.Out, "Recreated with new keys: %s. To keep an HTTP gateway's idempotency keys, stop it and copy its "+
			"gateway.db into the identity's new directory.\n", strings.Join(clients, ", "))
	}
	if lost > 0 {
		fmt.Fprintf(w.Out, "%d requests are lost: those after request %d, up to %d\n", lost, b.Height, o.Seen)
	} else {
		fmt.Fprintf(w.Out, "Any requests that the old cluster executed after request %d are lost.\n", b.Height)
	}
	return nil
}
