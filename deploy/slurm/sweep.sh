#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
#
# Runs a suite as a Slurm array. Each task runs one shard and writes to a results directory that all nodes must share.
# Arguments are passed to edgebft sweep:
#
#   sbatch --array=0-199%20 deploy/slurm/sweep.sh experiments/peak.yaml --profile paper
#   edgebft sweep experiments/peak.yaml --profile paper      # afterwards: missing cells, figures and report
#
# To rerun some tasks, pass the size of the original array:
#
#   sbatch --array=4,8,15 deploy/slurm/sweep.sh ... --shard auto/200
#
# If the suite asks for tuning, the running tasks first divide the tuning runs among themselves.
#
# Options of sbatch override the limits below. Pass --mem-per-cpu=0 if the nodes declare no memory; sbatch rejects its
# other memory options together with that directive. A task that ran out of time keeps its finished cells and resumes
# when it is rerun.
#
#SBATCH --job-name=edgebft
#SBATCH --array=0-7
#SBATCH --ntasks=1
#SBATCH --cpus-per-task=1
#SBATCH --mem-per-cpu=2G
#SBATCH --time=04:00:00
#SBATCH --output=edgebft-%A-%a.log

"${EDGEBFT:-edgebft}" sweep --shard auto --jobs "${SLURM_CPUS_PER_TASK:-1}" --no-figures --quiet "$@"
code=$?
# Code 1 is a disk, network or host failure, so another node may succeed. Other codes are not retried.
if [ "$code" = 1 ] && [ "${SLURM_RESTART_COUNT:-0}" -lt 3 ]; then
	# In an array, SLURM_JOB_ID may identify the whole array.
	scontrol requeue "${SLURM_ARRAY_JOB_ID:-$SLURM_JOB_ID}${SLURM_ARRAY_TASK_ID:+_$SLURM_ARRAY_TASK_ID}"
fi
exit "$code"
