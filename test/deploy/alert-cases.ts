/**
 * The metrics of a cluster with two controllers and three speakers, minute by minute, and the alert that each case
 * triggers. Values use promtool's notation: `1+0x90` is 1 repeated ninety more times, and `_` is a missing sample.
 */
type Metrics = Readonly<Record<string, string>>;

export interface AlertCase {
  readonly alert: string;
  /** The alert's labels other than its name and severity. */
  readonly labels: Readonly<Record<string, string>>;
  /** Series that replace or add to those of a healthy cluster. */
  readonly metrics: Metrics;
}

const calm = "0+0x90";
const one = "1+0x90";
/** A counter that rises from the thirtieth minute on. */
const rises = "0x30 1+0x60";
const ends = "1x30 _x60";

const controllers: readonly Metrics[] = ["c1", "c2"].map((instance, index) => ({
  [`berth_leader{instance="${instance}"}`]: index === 0 ? one : calm,
  [`berth_services_waiting{instance="${instance}"}`]: calm,
  [`berth_pools_invalid{instance="${instance}"}`]: calm,
  // Both watch the Leases.
  [`berth_informer_objects{instance="${instance}", resource="leases"}`]: "3+0x90",
  [`berth_api_requests_total{instance="${instance}", verb="get", result="ok"}`]: "0+30x90",
  // The standby controller gets conflicts on the leader's Lease.
  [`berth_api_requests_total{instance="${instance}", verb="replace", result="409"}`]: "0+30x90",
}));

const speakers: readonly Metrics[] = ["n1", "n2", "n3"].map((instance) => ({
  [`berth_speaker_acting{instance="${instance}"}`]: one,
  // Includes the controllers' Lease.
  [`berth_informer_objects{instance="${instance}", resource="leases"}`]: "4+0x90",
  [`berth_speaker_addresses_contested{instance="${instance}"}`]: calm,
  [`berth_speaker_broken_paths{instance="${instance}"}`]: calm,
  [`berth_speaker_isolated_interfaces{instance="${instance}"}`]: calm,
  [`berth_speaker_uplink_lost_interfaces{instance="${instance}"}`]: calm,
  [`berth_speaker_fences_total{instance="${instance}", reason="drops"}`]: calm,
  [`berth_speaker_frames_total{instance="${instance}", what="receive-dropped"}`]: calm,
  [`berth_speaker_frames_total{instance="${instance}", what="unknown-address"}`]: "0+100x90",
  [`berth_speaker_moves_total{instance="${instance}", reason="first-holder"}`]: rises,
  [`berth_speaker_moves_total{instance="${instance}", reason="hand-over-drained"}`]: rises,
  [`berth_speaker_moves_total{instance="${instance}", reason="holder-unreachable"}`]: calm,
  [`berth_speaker_failover_seconds_bucket{instance="${instance}", le="0.4"}`]: rises,
  [`berth_speaker_failover_seconds_bucket{instance="${instance}", le="2.5"}`]: rises,
  [`berth_speaker_failover_seconds_bucket{instance="${instance}", le="5"}`]: rises,
  [`berth_speaker_failover_seconds_bucket{instance="${instance}", le="+Inf"}`]: rises,
}));

/** One pool is full on purpose, the other has room. */
const pools: Metrics = {
  'berth_pool_addresses{instance="c1", pool="router", family="IPv4"}': one,
  'berth_pool_addresses_in_use{instance="c1", pool="router", family="IPv4"}': one,
  'berth_pool_addresses{instance="c1", pool="default", family="IPv4"}': "20+0x90",
  'berth_pool_addresses_in_use{instance="c1", pool="default", family="IPv4"}': "17+0x90",
  'berth_pool_addresses{instance="c1", pool="default", family="IPv6"}': calm,
  'berth_pool_addresses_in_use{instance="c1", pool="default", family="IPv6"}': calm,
  'berth_addresses_quarantined{instance="c1", pool="default"}': calm,
  // A holder lost the API server for a minute.
  'berth_layer2_addresses_unannounced{instance="c1", status="Unknown"}': "0x73 1x1 0x15",
  // The router was down for eight minutes.
  'berth_pool_ipv6_prefix_advertised{instance="c1", pool="default"}': "1x70 0x7 1x11",
  'berth_pool_dhcp_leases{instance="c1", pool="default", state="leased"}': "3x70 0x7 3x11",
  'berth_pool_dhcp_leases{instance="c1", pool="default", state="unrenewed"}': "0x70 3x7 0x11",
  'berth_pool_dhcp_leases{instance="c1", pool="default", state="unleased"}': calm,
};

const bgpSession = { instance: "n2", peer: "tor", address: "10.0.0.1" };
const SESSION = 'instance="n2", peer="tor", address="10.0.0.1"';

/** The router restarted once, which took two minutes. */
const bgp: Metrics = {
  'berth_bgp_addresses_unannounced{instance="c1"}': "0x72 2 2 0x15",
  'berth_bgp_sessions{instance="c1", peer="tor"}': "3+0x90",
  'berth_bgp_sessions_established{instance="c1", peer="tor"}': "3x72 0 0 3x15",
  [`berth_speaker_bgp_session_up{${SESSION}}`]: "1x72 0 0 1x15",
  [`berth_speaker_bfd_session_up{${SESSION}}`]: "1x72 0 0 0 1x14",
  [`berth_speaker_bgp_session_downs_total{${SESSION}, reason="HoldTimerExpired"}`]: "0x72 1x17",
};

export const healthy: Metrics = Object.assign({}, ...controllers, ...speakers, pools, bgp);

const onNode = { instance: "n2" };
const ofPool = { instance: "c1", pool: "default" };

export const alertCases: readonly AlertCase[] = [
  {
    alert: "BerthServiceWaiting",
    labels: { instance: "c1" },
    metrics: { 'berth_services_waiting{instance="c1"}': rises },
  },
  { alert: "BerthPoolInvalid", labels: { instance: "c1" }, metrics: { 'berth_pools_invalid{instance="c1"}': rises } },
  {
    alert: "BerthPoolNearlyFull",
    labels: { ...ofPool, family: "IPv4" },
    metrics: { 'berth_pool_addresses_in_use{instance="c1", pool="default", family="IPv4"}': "17x30 18+0x60" },
  },
  {
    alert: "BerthIPv6PrefixMissing",
    labels: ofPool,
    metrics: { 'berth_pool_ipv6_prefix_advertised{instance="c1", pool="default"}': "1x30 0x60" },
  },
  {
    alert: "BerthDHCPLeaseNotRenewed",
    labels: { pool: "default" },
    // The lease expires meanwhile, which must not restart the wait.
    metrics: {
      'berth_pool_dhcp_leases{instance="c1", pool="default", state="unrenewed"}': "0x30 1x5 0x54",
      'berth_pool_dhcp_leases{instance="c1", pool="default", state="unleased"}': "0x36 1x53",
    },
  },
  {
    alert: "BerthAddressUnannounced",
    labels: { instance: "c1", status: "False" },
    metrics: { 'berth_layer2_addresses_unannounced{instance="c1", status="False"}': rises },
  },
  {
    alert: "BerthAddressConflict",
    labels: onNode,
    metrics: { 'berth_speaker_addresses_contested{instance="n2"}': rises },
  },
  {
    alert: "BerthAddressQuarantined",
    labels: ofPool,
    metrics: { 'berth_addresses_quarantined{instance="c1", pool="default"}': rises },
  },
  { alert: "BerthControllerMissing", labels: {}, metrics: { 'berth_leader{instance="c1"}': ends } },
  { alert: "BerthSpeakerMissing", labels: {}, metrics: { 'berth_speaker_acting{instance="n2"}': ends } },
  {
    alert: "BerthSpeakerFenced",
    labels: { ...onNode, reason: "drops" },
    metrics: { 'berth_speaker_fences_total{instance="n2", reason="drops"}': rises },
  },
  {
    alert: "BerthApiCallsFailing",
    labels: onNode,
    metrics: {
      'berth_api_requests_total{instance="n2", verb="replace", result="ok"}': "0+20x90",
      'berth_api_requests_total{instance="n2", verb="replace", result="api-unreachable"}': "0x30 0+5x60",
    },
  },
  {
    alert: "BerthFailover",
    labels: { reason: "holder-unreachable" },
    metrics: { 'berth_speaker_moves_total{instance="n2", reason="holder-unreachable"}': rises },
  },
  {
    alert: "BerthFailoverSlow",
    labels: {},
    metrics: {
      'berth_speaker_failover_seconds_bucket{instance="n2", le="0.4"}': calm,
      'berth_speaker_failover_seconds_bucket{instance="n2", le="2.5"}': calm,
    },
  },
  { alert: "BerthPathBroken", labels: onNode, metrics: { 'berth_speaker_broken_paths{instance="n2"}': rises } },
  {
    alert: "BerthInterfaceIsolated",
    labels: onNode,
    metrics: { 'berth_speaker_isolated_interfaces{instance="n2"}': rises },
  },
  {
    alert: "BerthUplinkLost",
    labels: onNode,
    metrics: { 'berth_speaker_uplink_lost_interfaces{instance="n2"}': rises },
  },
  {
    alert: "BerthFramesDropped",
    labels: { ...onNode, what: "receive-dropped" },
    metrics: { 'berth_speaker_frames_total{instance="n2", what="receive-dropped"}': rises },
  },
  {
    alert: "BerthBGPAddressUnannounced",
    labels: { instance: "c1" },
    metrics: { 'berth_bgp_addresses_unannounced{instance="c1"}': rises },
  },
  {
    alert: "BerthBGPSessionDown",
    labels: { instance: "c1", peer: "tor" },
    metrics: {
      'berth_bgp_sessions_established{instance="c1", peer="tor"}': "3x30 2x60",
      [`berth_speaker_bgp_session_up{${SESSION}}`]: "1x30 0x60",
      [`berth_speaker_bfd_session_up{${SESSION}}`]: "1x30 0x60",
    },
  },
  {
    alert: "BerthBGPSessionFlapping",
    labels: bgpSession,
    metrics: {
      [`berth_speaker_bgp_session_downs_total{${SESSION}, reason="Notification"}`]: "_x30 1x9 2x9 3x9 4x9 5x20",
    },
  },
  {
    alert: "BerthBFDSessionDown",
    labels: bgpSession,
    metrics: { [`berth_speaker_bgp_session_up{${SESSION}}`]: one, [`berth_speaker_bfd_session_up{${SESSION}}`]: calm },
  },
];
