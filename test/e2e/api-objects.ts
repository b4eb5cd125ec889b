/** The parts of API objects that the lab tests read, as the API server returns them. */

export interface Ingress {
  readonly ip: string;
  readonly ipMode?: string;
}

export interface ServiceObject {
  readonly metadata: {
    readonly name: string;
    readonly namespace: string;
    readonly uid: string;
    readonly finalizers?: readonly string[];
  };
  readonly spec: { readonly clusterIP: string; readonly clusterIPs: readonly string[] };
  readonly status: {
    readonly loadBalancer?: { readonly ingress?: readonly Ingress[] };
    readonly conditions?: readonly ConditionObject[];
  };
}

export interface ConditionObject {
  readonly type: string;
  readonly status: string;
  readonly reason: string;
  readonly message: string;
}

export interface HolderRecord {
  readonly node: string;
  readonly epoch: number;
  readonly interface: string;
  readonly mac: string;
  readonly reason: string;
  readonly instance: string;
  /** RFC 3339, by the clock of the node that wrote it. */
  readonly since: string;
}

export interface VipObject {
  readonly metadata: { readonly name: string; readonly uid: string };
  readonly spec: {
    readonly address: string;
    readonly services: readonly { namespace: string; name: string }[];
    readonly dhcp?: { readonly mac: string; readonly server: string };
  };
  readonly status?: {
    readonly holder?: HolderRecord;
    readonly dhcp?: { readonly leaseEnd: string; readonly node: string };
    readonly conditions?: readonly ConditionObject[];
  };
}

export interface LeaseObject {
  readonly metadata: { readonly annotations?: Readonly<Record<string, string>> };
  readonly spec: { readonly holderIdentity?: string };
}

export interface NodeObject {
  readonly status: {
    readonly conditions: readonly {
      readonly type: string;
      readonly status: string;
      readonly lastTransitionTime: string;
    }[];
  };
}

export interface PodObject {
  readonly metadata: {
    readonly name: string;
    readonly namespace: string;
    readonly uid: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly creationTimestamp: string;
    readonly deletionTimestamp?: string;
  };
  readonly spec: { readonly nodeName: string; readonly containers: readonly { readonly image: string }[] };
  readonly status: {
    readonly podIP?: string;
    readonly podIPs?: readonly { readonly ip: string }[];
    readonly conditions?: readonly { readonly type: string; readonly status: string; readonly reason?: string }[];
    readonly containerStatuses?: readonly { readonly restartCount: number }[];
  };
}

export function isPodReady({ metadata, status }: PodObject): boolean {
  const ready = status.conditions?.find(({ type }) => type === "Ready");
  return ready?.status === "True" && metadata.deletionTimestamp === undefined;
}
