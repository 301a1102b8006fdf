// SPDX-License-Identifier: Apache-2.0

package command

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/edgebft/edgebft/experiments/lab"
	"github.com/edgebft/edgebft/experiments/remote"
)

// DefaultClusterDir is the cluster directory that is used if the command line specifies none.
const DefaultClusterDir = "edgebft-cluster"

// AddSSHFlags adds the flags that configure SSH access to the machines of a cluster.
func (c *Env) AddSSHFlags(f *pflag.FlagSet, o *remote.Options) {
	o.CheckFlags = c.CheckServiceFlags
	f.Var(NewDestinationsFlag(&o.Machines), "machines", "SSH destinations of the replicas, in order (default: the cluster's hosts)")
	f.StringVar(&o.User, "user", "", "SSH user on the cluster's hosts")
	f.StringVar(&o.SSHConfig, "ssh-config", "", "configuration file for ssh -F (default: ~/.ssh/config)")
	f.StringSliceVar(&o.Programs, "program", nil, "daemon binaries for the hosts' architectures; edgebftd* files next to this program are found automatically")
}

// AddMachineFlags adds the flags that select the machines for --mode cluster.
func (c *Env) AddMachineFlags(f *pflag.FlagSet, o *lab.MachineOptions) {
	f.StringVar(&o.Cluster, "cluster", "", "cluster directory for --mode cluster; the experiment runs on its hosts, alongside any deployed replicas")
	c.AddSSHFlags(f, &o.Options)
	o.Wait = time.Minute
}

// AddDryRunFlag adds the flag --dry-run.
func AddDryRunFlag(f *pflag.FlagSet, p *bool) {
	f.BoolVar(p, "dry-run", false, "print what the command would do, and change nothing")
}

// AddDeployFlags adds the SSH flags to a command that also runs "cluster deploy" if --user, --machines or --ssh-config
// is set.
func (c *Env) AddDeployFlags(f *pflag.FlagSet, o *remote.Options) {
	c.AddSSHFlags(f, o)
	f.Lookup("user").Usage += "; also runs cluster deploy"
	AddExcludeFlag(f, o)
}
