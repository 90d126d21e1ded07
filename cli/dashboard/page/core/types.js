// SPDX-License-Identifier: GPL-2.0-or-later
// The parts of the API's answers that the page reads. Docker's reference and docs/reference/api.md describe them.

/**
 * @typedef {'ok' | 'info' | 'warning' | 'error' | 'idle'} Tone
 * @typedef {Record<string, string | undefined>} Labels
 * @typedef {{User: string, ReadOnly: boolean, Host: string, Version: string, Team: boolean, NewLink: string, Token?: string}} Session
 * @typedef {{ID: string, CreatedAt: string, Spec: {Role: string, Availability: string, Labels?: Labels},
 *   Description: {Hostname: string, ShutDown?: boolean, Platform?: {OS: string, Architecture: string}, Engine?: {EngineVersion: string}},
 *   Status: {State: string, Addr?: string, Message?: string}, ManagerStatus?: {Leader?: boolean, Reachability: string}}} ClusterNode
 * @typedef {{Protocol: string, TargetPort: number, PublishedPort?: number, PublishMode?: string}} Port
 * @typedef {{NanoCPUs?: number, MemoryBytes?: number, Pids?: number}} Amounts
 * @typedef {{Name: string, UID?: string, GID?: string, Mode?: number}} MountedFile
 * @typedef {{Image: string, Command?: string[], Args?: string[], Env?: string[], TTY?: boolean, Labels?: Labels,
 *   Mounts?: {Type: string, Source?: string, Target: string, ReadOnly?: boolean, VolumeOptions?: Record<string, any>,
 *     TmpfsOptions?: {SizeBytes?: number, Mode?: number}, BindOptions?: {Propagation?: string}}[],
 *   Secrets?: {SecretID: string, SecretName: string, File?: MountedFile}[],
 *   Configs?: {ConfigID: string, ConfigName: string, File?: MountedFile}[], [other: string]: any}} ContainerSpec
 * @typedef {{Name: string, Labels?: Labels, Mode: {Replicated?: {Replicas: number}, Global?: object,
 *     ReplicatedJob?: {MaxConcurrent?: number, TotalCompletions?: number}, GlobalJob?: object},
 *   TaskTemplate: {ContainerSpec: ContainerSpec, Networks?: {Target: string, Aliases?: string[]}[],
 *     Resources?: {Limits?: Amounts, Reservations?: Amounts}, RestartPolicy?: Record<string, any>, LogDriver?: {Name?: string, Options?: Labels},
 *     Placement?: {Constraints?: string[], MaxReplicas?: number, Preferences?: {Spread: {SpreadDescriptor: string}}[]}},
 *   EndpointSpec?: {Mode?: string, Ports?: Port[]}, UpdateConfig?: Record<string, any>, RollbackConfig?: Record<string, any>}} ServiceSpec
 * @typedef {{ID: string, CreatedAt: string, UpdatedAt: string, Spec: ServiceSpec, PreviousSpec?: ServiceSpec,
 *   Endpoint?: {Ports?: Port[], VirtualIPs?: {NetworkID: string, Addr: string}[]}, UpdateStatus?: {State?: string, Message?: string},
 *   ServiceStatus?: {RunningTasks: number, DesiredTasks: number, CompletedTasks?: number}, JobStatus?: {NextExecution?: string},
 *   Autoscale?: {Min: number, Max: number, Replicas: number, Target: number, Why: string, Withheld?: string}}} Service
 * @typedef {{ID: string, ServiceID: string, NodeID: string, Slot: number, State: string, DesiredState: string, ContainerID: string, Addresses?: string[]}} Task
 * @typedef {{ID: string, ServiceID: string, NodeID?: string, Slot?: number, CreatedAt: string, DesiredState: string,
 *   Spec: {ContainerSpec?: ContainerSpec}, Status: {State: string, Timestamp: string, Err?: string,
 *     Readiness?: {Ready: boolean, Output?: string}}}} FullTask
 * @typedef {{Id: string, Name: string, Driver: string, Scope: string, Ingress?: boolean, Internal?: boolean, Attachable?: boolean,
 *   EnableIPv6?: boolean, Options?: Labels, Labels?: Labels, IPAM?: {Config?: {Subnet: string}[]}}} Network
 * @typedef {{Severity: 'ok' | 'info' | 'warning' | 'error', Text: string, Mend: string, Name?: string, Kind?: string, Check?: string,
 *   Node?: string, Peer?: string, Evidence?: string[], Commands?: string[], Lines?: string[], Since?: string, CausedBy?: string}} Finding
 * @typedef {'serving' | 'failing' | 'unknown'} State
 * @typedef {{Kind: string, Name: string, Well: boolean, Summary: string, State?: State, Reason?: string, Services?: {Name: string, State: State, Reason: string}[],
 *   Findings: Finding[], Traffic: string[], Checked?: string[], Untried?: string[], Unknown?: string[]}} Why
 * @typedef {{ID: string, Error?: string, CPUs: number, CPU: number, Memory: number, MemoryTotal: number, Disk: number, DiskTotal: number}} NodeUsage
 * @typedef {{ID: string, CPU: number, Memory: number, BytesIn: number, BytesOut: number, Connections: number, Resets: number}} ServiceUsage
 * @typedef {{Nodes: NodeUsage[], Services: ServiceUsage[], Tasks?: {ID: string, CPU: number, Memory: number}[]}} Usage
 * @typedef {{Start: number, Step: number, Series: Record<string, (number | null)[] | undefined>}} Hour
 * @typedef {{Field: string, From: string, To: string}} Change
 * @typedef {{Type: string, Action: string, timeNano: number, Actor: {ID: string, Attributes?: Labels}}} ClusterEvent
 * @typedef {{Time: string, Hook: string, Verdict: string, Protocol?: string, Flags?: string, From?: string, To?: string, FromName?: string,
 *   ToName?: string, Target?: string, Peer?: string, NewTo?: string, Length?: number, Reason?: string, ReasonText?: string, Rule?: string,
 *   ToHost?: string, Lost?: number}} Packet
 * @typedef {{Hostname?: string, Watching?: boolean, Error?: string, Event?: Packet}} TraceLine
 * @typedef {{ExitCode: number, Output: string, Errors: string}} Ran
 *
 * A view gets the parts of its address after the first, and a signal for when it is left. It returns what renders it.
 * @typedef {(path: string[], signal: AbortSignal) => () => import('./dom.js').Content} View
 */
export {};
