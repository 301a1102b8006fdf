// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/edgebft/edgebft/experiments/deploy"
	"github.com/edgebft/edgebft/experiments/exit"
	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/experiments/remote"
)

// CertOptions are the flags of edgebft cluster cert.
type CertOptions struct {
	// Dir is the directory of the cluster.
	Dir string
	// If All is set, certificates are renewed even if they are not due yet. If Check is set, the due certificates are
	// only reported.
	All, Check bool
	// Retire removes the old certificate authorities (CAs) instead of adding a new CA.
	Retire bool
	// Copied is used with Retire. It confirms that the identities that were moved to other machines have received their
	// new certificates.
	Copied bool
	// If SSH names a user, machines or a configuration, the changed files are deployed. SSH.Look requests a dry run.
	SSH *remote.Options
}

func openCertificates(ctx context.Context, w IO, dir string) (*deploy.Certificates, error) {
	c, _, err := openAtCurrentEpoch(ctx, w, dir)
	if err != nil {
		return nil, err
	}
	return c.Certificates(ctx, time.Now(), deploy.Lifetimes{})
}

// CertRenew renews the certificates of a cluster that are due, and prints all expiry dates.
func CertRenew(ctx context.Context, w IO, o CertOptions) error {
	o.SSH = cmp.Or(o.SSH, new(remote.Options))
	s, err := openCertificates(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	if o.SSH.Look {
		count := s.Due()
		if o.All {
			count = len(s.Nodes)
		}
		return w.printDryRun("renew %d certificates", count)
	}
	if !o.Check {
		if err := s.Renew(o.All); err != nil {
			return err
		}
		for _, x := range s.Nodes {
			if x.Moved && x.Renewed {
				fmt.Fprintf(w.Err, "%s was moved: copy %s to its machine as %[1]s/%[3]s\n", x.Name, x.File, node.TLSFile)
			}
		}
		if s, err = w.distributeCertificates(ctx, s, &o); err != nil {
			return err
		}
	}
	if err := printCertificates(w, s); err != nil {
		return err
	}
	if n := s.Due(); o.Check && n > 0 {
		return exit.Errorf(exit.Liveness, "%d certificates are due", n)
	}
	return nil
}

// CertAuthority adds a new certificate authority (CA) to a cluster, or retires the old CAs.
func CertAuthority(ctx context.Context, w IO, o CertOptions) error {
	o.SSH = cmp.Or(o.SSH, new(remote.Options))
	s, err := openCertificates(ctx, w, o.Dir)
	if err != nil {
		return err
	}
	switch {
	case o.SSH.Look && o.Retire:
		return w.printDryRun("stop trusting %d old CAs", len(s.Authorities)-1)
	case o.SSH.Look:
		return w.printDryRun("trust a new CA, and replace %s by its private key", node.CAKeyFile)
	}
	message := ""
	if o.Retire {
		if err := checkMovedIdentities(s, &o); err != nil {
			return err
		}
		retired, err := s.Retire()
		if err != nil {
			return err
		}
		message = fmt.Sprintf("%d old CAs retired", retired)
	} else {
		added, err := s.AddAuthority()
		if err != nil {
			return err
		}
		for _, x := range s.Nodes {
			if x.Moved {
				fmt.Fprintf(w.Err, "%s was moved: before the next step, copy %s to its machine, next to its cluster.yaml\n",
					x.Name, s.Authorities[0].File)
			}
		}
		message = "the new CA already exists"
		if added {
			message = "a new CA is trusted"
		}
		message += "; next: edgebft cluster cert renew, then edgebft cluster cert authority --retire"
	}
	if s, err = w.distributeCertificates(ctx, s, &o); err != nil {
		return err
	}
	if !w.JSON {
		fmt.Fprintln(w.Out, message)
	}
	return printCertificates(w, s)
}

// checkMovedIdentities refuses to retire a CA if that could lock out identities that were moved to other machines. The
// certificates that they currently use cannot be checked from here.
func checkMovedIdentities(s *deploy.Certificates, o *CertOptions) error {
	var names []string
	for _, x := range s.Nodes {
		if x.Moved {
			names = append(names, x.Name)
		}
	}
	if len(names) == 0 || len(s.Authorities) == 1 || o.Copied {
		return nil
	}
	return exit.Errorf(exit.Usage, "these moved identities may still depend on an old CA: %s; after cert renew, copy %s "+
		"and %s (as NAME/%s) to their machines, then add --copied; or revoke them",
		strings.Join(names, ", "), s.Authorities[0].File, filepath.Join(o.Dir, "NAME.crt"), node.TLSFile)
}

// distributeCertificates delivers changed certificates to the processes, and returns the resulting state of the
// certificates.
func (w IO) distributeCertificates(
	ctx context.Context, s *deploy.Certificates, o *CertOptions,
) (*deploy.Certificates, error) {
	if err := s.Tell(ctx); err != nil || !usesSSH(o.SSH) {
		return s, err
	}
	if err := w.deployIfSSH(ctx, o.Dir, *o.SSH); err != nil {
		return nil, fmt.Errorf("edgebft cluster deploy must still copy any changed certificates from %s: %w", o.Dir, err)
	}
	return openCertificates(ctx, w, o.Dir)
}

func printCertificates(w IO, s *deploy.Certificates) error {
	if w.JSON {
		return w.printJSON(s)
	}
	fmt.Fprintf(w.Out, "%-12s %-11s %s\n", "certificate", "expires", "")
	for _, x := range s.All() {
		expiry := "-"
		if !x.Ends.IsZero() {
			expiry = x.Ends.UTC().Format(time.DateOnly)
		}
		note := ""
		switch {
		case x.Due != "":
			note = "due: " + x.Due
		case x.Renewed && strings.HasPrefix(x.Name, followerdir.LeafPrefix):
			note = "new; deploy or copy its leaf file, and restart it"
		case x.Moved:
			note = "moved; this date applies once " + x.File + " is copied there"
		case x.Renewed:
			note = "new"
		case x.Waits != "":
			note = x.Waits
		}
		fmt.Fprintf(w.Out, "%-12s %-11s %s\n", x.Name, expiry, note)
	}
	copies := false
	for _, x := range s.Nodes {
		if x.Machine != "" && (x.Renewed || x.Waits != "") {
			fmt.Fprintf(w.Out, "copy %s to %s, into the directory of its node.yaml\n", x.File, x.Machine)
			copies = true
		}
	}
	for _, x := range s.Nodes {
		if x.Machine != "" && s.Behind(&x) {
			fmt.Fprintf(w.Out, "copy %s to %s, next to its cluster.yaml\n", s.Authorities[0].File, x.Machine)
			copies = true
		}
	}
	if copies {
		fmt.Fprintln(w.Out, "edgebft cluster deploy copies these")
	}
	return nil
}

// warnOfExpiringCertificates prints the certificates of a cluster that expire soon.
func warnOfExpiringCertificates(ctx context.Context, w IO, c *deploy.Cluster) {
	out := w.textWriter()
	now := time.Now()
	s, err := c.Certificates(ctx, now, deploy.Lifetimes{})
	if err != nil {
		fmt.Fprintln(out, "the certificates cannot be read:", err)
		return
	}
	arguments := filepath.Clean(c.Dir)
	if slices.ContainsFunc(c.Present(), c.Elsewhere) { // without --user, the new certificates would not be deployed
		arguments += " --user USER"
	}
	printExpiringCertificates(out, s.All(), now, arguments)
}

// printExpiringCertificates prints the command, with the given arguments, that renews each certificate that expires soon.
func printExpiringCertificates(out io.Writer, list []deploy.Certificate, now time.Time, arguments string) {
	if slices.ContainsFunc(list, func(x deploy.Certificate) bool { return !x.Used().IsZero() && x.Used().Before(now) }) {
		fmt.Fprintln(out, adviseDateCheck(now))
	}
	var leaves []string
	for _, x := range list {
		expiry := x.Used()
		if expiry.IsZero() || expiry.Sub(now) > node.LastDays {
			continue
		}
		if strings.HasPrefix(x.Name, followerdir.LeafPrefix) {
			leaves = append(leaves, x.Name)
			continue
		}
		command := "renew"
		if x.Name == deploy.AuthorityName {
			command = "authority"
		}
		fmt.Fprintf(out, "the certificate of %s %s: edgebft cluster cert %s %s\n", x.Name, describeExpiry(expiry, now),
			command, arguments)
	}
	if len(leaves) > 0 {
		fmt.Fprintf(out, "the certificates of %s expire soon: edgebft cluster cert renew %s\n", summarizeNames(leaves),
			arguments)
	}
}

// adviseDateCheck returns the advice that accompanies an expired certificate, because a clock that is ahead makes valid
// certificates appear expired.
func adviseDateCheck(now time.Time) string {
	return "today is " + now.UTC().Format(time.DateOnly) + " by this machine's clock; check that date first"
}

func describeExpiry(expiry, now time.Time) string {
	if expiry.Before(now) {
		return "expired on " + expiry.UTC().Format(time.DateOnly)
	}
	return "expires on " + expiry.UTC().Format(time.DateOnly)
}
