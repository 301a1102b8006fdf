# SPDX-License-Identifier: Apache-2.0
#
# Runs a suite as an Indexed Job (Kubernetes 1.33 or later): pod i of 8 runs shard i. All pods share one volume.
# Set the image, the suite in args, and the size in three places: completions, parallelism and --shard.
#
#   kubectl apply -f deploy/kubernetes/sweep.yaml
#   kubectl wait --for=condition=Complete --timeout=1h job/edgebft-sweep
#
# The image needs only the static binary (CGO_ENABLED=0 go build ./cmd/edgebft) at /edgebft. To produce the figures
# and the report afterwards, rerun with the same args, omitting --shard and --no-figures.
#
# If the suite asks for tuning, the running pods first divide the tuning runs among themselves.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: edgebft-results
spec:
  accessModes: [ReadWriteMany]
  resources: {requests: {storage: 10Gi}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: edgebft-sweep
spec:
  completionMode: Indexed
  completions: 8
  parallelism: 8
  backoffLimitPerIndex: 3
  podFailurePolicy:
    rules:
      # A pod that was evicted or lost its node resumes where it stopped.
      - action: Ignore
        onPodConditions: [{type: DisruptionTarget, status: "True"}]
      # A retry cannot fix these: usage error, safety violation, no progress, checker budget exhausted.
      - action: FailIndex
        onExitCodes: {containerName: sweep, operator: In, values: [2, 3, 4, 7]}
      # Other codes are retried; --rerun then repeats the failed and invalid cells.
  template:
    spec:
      restartPolicy: Never
      activeDeadlineSeconds: 14400 # per pod; its retry keeps the finished cells
      containers:
        - name: sweep
          image: edgebft:latest
          imagePullPolicy: IfNotPresent # the tag "latest" would otherwise bypass a locally built image
          command: [/edgebft]
          args: [sweep, quickstart, --shard, auto/8, --rerun, "failed,invalid", --results, /results, --jobs, "1", --no-figures, --quiet]
          resources: {requests: {cpu: "1", memory: 1Gi}, limits: {memory: 2Gi}}
          volumeMounts: [{name: results, mountPath: /results}, {name: tmp, mountPath: /tmp}]
      volumes:
        - name: results
          persistentVolumeClaim: {claimName: edgebft-results}
        - {name: tmp, emptyDir: {}} # the image has no /tmp
