# Alerting rules for Prometheus. docs/operations/monitoring.md says how to use them.
# Each cluster is one scrape job. Rules about the cluster listen to its leader only, since a manager that is cut off knows an old state.
groups:
  - name: meshd-services
    rules:
      # The average also catches tasks that start and crash again and again.
      - alert: MeshServiceBelowReplicas
        expr: max by (job, service) (avg_over_time(mesh_service_tasks_missing[3m]) and on (job, instance) mesh_raft_leader == 1) > 0.3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Service {{ $labels.service }} runs fewer tasks than it should.
          description: meshctl why {{ $labels.service }}

      - alert: MeshUpdateFailed
        expr: max by (job, service) (mesh_service_update_state{state=~"paused|rollback_paused"} and on (job, instance) mesh_raft_leader == 1)
        labels: {severity: warning}
        annotations:
          summary: The update of {{ $labels.service }} has stopped, because its new tasks fail.
          description: meshctl why {{ $labels.service }}

      - alert: MeshUpdateRolledBack
        expr: time() - max by (job, service) (mesh_service_rollback_timestamp_seconds and on (job, instance) mesh_raft_leader == 1) < 3600
        labels: {severity: info}
        annotations:
          summary: Service {{ $labels.service }} was rolled back within the last hour.
          description: meshctl service ps {{ $labels.service }}

      # The wait leaves time for the job's own restarts.
      - alert: MeshJobFailed
        expr: max by (job, service) (mesh_job_tasks_failed and on (job, instance) mesh_raft_leader == 1) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The last run of job {{ $labels.service }} has failed.
          description: meshctl why {{ $labels.service }}

      # The second condition leaves out a name that had one error among a few requests.
      - alert: MeshNameAnswersErrors
        expr: >-
          sum by (job, name, service) (rate(mesh_http_requests_total{code=~"5.."}[5m]))
          / sum by (job, name, service) (rate(mesh_http_requests_total[5m])) > 0.05
          and sum by (job, name, service) (increase(mesh_http_requests_total{code=~"5.."}[5m])) >= 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: More than 5 % of the requests for {{ $labels.name }} get a status 5xx.
          description: meshctl why {{ $labels.service }}

  - name: meshd-nodes
    rules:
      # The second part is for a cluster of which no manager answers any more.
      - alert: MeshNoLeader
        expr: >-
          max by (job) (mesh_raft_leader) == 0
          or (0 * max by (job) (max_over_time(mesh_raft_leader[1d])) unless on (job) mesh_raft_leader)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No manager leads. Tasks go on, but none is replaced and nothing can be changed.
          description: Start the managers that are down.

      - alert: MeshManagerLost
        expr: max by (job, node) (mesh_manager_reachable and on (job, instance) mesh_raft_leader == 1) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The leader does not reach manager {{ $labels.node }}.
          description: Start it, or replace it after meshctl node demote {{ $labels.node }}

      - alert: MeshNodeDown
        expr: max by (job, node) (mesh_node_up and on (job, instance) mesh_raft_leader == 1) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} is down.
          description: meshctl why {{ $labels.node }}

      - alert: MeshRebootFailed
        expr: max by (job, node) (mesh_node_reboot_failed and on (job, instance) mesh_raft_leader == 1) == 1
        labels: {severity: warning}
        annotations:
          summary: The reboot of {{ $labels.node }} has failed, so no other machine reboots.
          description: meshctl why {{ $labels.node }}

      - alert: MeshAddressHolders
        expr: sum by (job, address) (mesh_address_held) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node holds the address {{ $labels.address }}, or several do.
          description: meshctl address inspect {{ $labels.address }}

      - alert: MeshDiskFull
        expr: max by (job, node) (mesh_node_disk_nearly_full and on (job, instance) mesh_raft_leader == 1) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.node }} is nearly full, so the node gets no new tasks.
          description: meshctl system df, on that node

      - alert: MeshTableNearlyFull
        expr: mesh_table_nearly_full == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The table {{ $labels.table }} on {{ $labels.instance }} is nearly full{{ with $labels.service }}, and {{ . }} has the most entries{{ end }}.
          description: meshctl doctor

      - alert: MeshDiskFillingUp
        expr: mesh_disk_free_bytes / mesh_disk_bytes < 0.1 or mesh_disk_free_inodes / mesh_disk_inodes < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Less than a tenth of the bytes or inodes of {{ $labels.path }} on {{ $labels.instance }} is free.
          description: meshctl system df, on that node

  - name: meshd-certificates
    rules:
      # A node renews its certificate when half of its life is over.
      - alert: MeshCertificateNotRenewed
        expr: time() > mesh_certificate_renewal_timestamp_seconds
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has not renewed its certificate. When that ends, the node must join again.
          description: meshctl doctor, on that node

      - alert: MeshRootCertificateExpires
        expr: min by (job) (mesh_certificate_expiry_timestamp_seconds{kind="root"} and on (job, instance) mesh_raft_leader == 1) - time() < 90 * 86400
        labels: {severity: warning}
        annotations:
          summary: The cluster's root certificate ends within 90 days.
          description: meshctl swarm ca --rotate

      - alert: MeshUserCertificateExpires
        expr: min by (job, user) (mesh_certificate_expiry_timestamp_seconds{kind="user"} and on (job, instance) mesh_raft_leader == 1) - time() < 7 * 86400 > 0
        labels: {severity: info}
        annotations:
          summary: The certificate of user {{ $labels.user }} ends within a week.
          description: meshctl user add {{ $labels.user }}, with the flags that the user had

      - alert: MeshBackupFailed
        expr: max by (job) (mesh_backup_failed and on (job, instance) mesh_raft_leader == 1) > 0
        labels: {severity: warning}
        annotations:
          summary: The last backup of the cluster has failed, wholly or in part.
          description: meshctl backup ls

      - alert: MeshBackupLate
        expr: max by (job) (mesh_backup_late and on (job, instance) mesh_raft_leader == 1) > 0
        labels: {severity: critical}
        annotations:
          summary: The cluster has no complete backup three hours after its time.
          description: meshctl why

      - alert: MeshVolumeStandbyLate
        expr: >
          max by (job, volume) (mesh_volume_standby_interval_seconds) unless
          min by (job, volume) (mesh_volume_standby_age_seconds) < 2 * max by (job, volume) (mesh_volume_standby_interval_seconds) + 60
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Volume {{ $labels.volume }} has no recent standby.
          description: meshctl doctor

      - alert: MeshVolumeCannotFailOver
        expr: max by (job, volume) (mesh_volume_status{status="blocked"} and on (job, instance) mesh_raft_leader == 1) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Volume {{ $labels.volume }} cannot fail over.
          description: meshctl volume ls

      # The node itself says so, because there may be no leader.
      - alert: MeshVolumeFrozen
        expr: max by (job, instance) (mesh_volumes_frozen) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The node {{ $labels.instance }} has frozen the tasks of a volume.
          description: meshctl volume ls, on that node

      - alert: MeshVolumeDiverged
        expr: max by (job, volume, node) (mesh_volume_diverged) > 0
        labels: {severity: warning}
        annotations:
          summary: The copy of volume {{ $labels.volume }} on {{ $labels.node }} may have writes that no task sees.
          description: meshctl doctor

      - alert: MeshNameCertificateFails
        expr: max by (job, name) (mesh_http_certificate_failing and on (job, instance) mesh_raft_leader == 1) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The cluster cannot get or renew the certificate of {{ $labels.name }}.
          description: meshctl certificate ls

      # Other certificates are renewed by the cluster, and may have a short life.
      - alert: MeshOwnCertificateExpires
        expr: min by (job, name) (mesh_http_certificate_expiry_timestamp_seconds{source="secret"} and on (job, instance) mesh_raft_leader == 1) - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: Your own certificate of {{ $labels.name }} ends within two weeks.
          description: Create a secret with a new one, and name it in the label mesh.http.certificate.

      - alert: MeshNameCertificateExpired
        expr: min by (job, name) (mesh_http_certificate_expiry_timestamp_seconds and on (job, instance) mesh_raft_leader == 1) < time()
        labels: {severity: critical}
        annotations:
          summary: The certificate of {{ $labels.name }} has expired, and clients refuse it.
          description: meshctl certificate ls

  - name: meshd-logs
    rules:
      - alert: MeshLogReceiverAway
        expr: mesh_log_containers_waiting > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A receiver of {{ $labels.driver }} takes no lines from {{ $labels.instance }}.
          description: The log of meshd on that node names the receiver and the reason.

      - alert: MeshLogLinesDropped
        expr: increase(mesh_log_lines_dropped_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} has dropped lines for {{ $labels.driver }}.
          description: The log of meshd on that node names the containers.
