//! The identity file: human-readable text.
//!
//! ```text
//! strandline-data 3                        format version; every future format keeps this line
//! disk 000102030405060708090a0b0c0d0e0f    random, generated when the directory was created
//! broker 0                                 the broker it belongs to
//! starts 17                                number of starts on this directory
//! stopped cleanly                          or `stopped unclean`: a broker is running or has crashed
//! created 1790000000000                    milliseconds since 1970
//! bond member                              to its cluster: `none`, `promised`, or `member`
//! cluster 000102030405060708090a0b0c0d0e0f the cluster, or `none`
//! replica 0                                the id that the cluster has issued to this disk, or `none`
//! formed 3                                 number of initial brokers if this disk is one of them, or `none`
//! epoch 16                                 counts the starts that the cluster has registered, this one included
//! nonce 0123456789abcdef                   random, generated with the epoch
//! registered yes                           or `no`: the next start presents the same epoch again
//! crc 89abcdef                             CRC-32 of all lines above, in hexadecimal
//! ```
//! Every line ends with LF. The file is replaced atomically.

use std::fmt::Display;
use std::str::{FromStr, Lines};

use model::{ClusterId, DiskEpoch, DiskId, ReplicaId, Timestamp};

/// The only format that a release has written.
pub(crate) const FORMAT: u64 = 3;

/// Maximum size of the file.
pub(super) const BYTES_MAX: usize = 4096;

const MAGIC: &str = "strandline-data";

/// The contents of the identity file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Identity {
    pub(super) disk: DiskId,
    pub(super) broker: u32,
    pub(super) starts: u64,
    pub(super) stopped_cleanly: bool,
    pub(super) created: Timestamp,
    pub(super) bond: ClusterBinding,
    pub(super) epoch: Epoch,
}

/// Identifies a registered start of the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Epoch {
    pub(super) presented: DiskEpoch,
    /// Whether the cluster confirmed the registration. An unconfirmed one may still have succeeded, so the next start
    /// presents the same epoch.
    pub(super) is_registered: bool,
}

impl Epoch {
    /// The epoch before the first start.
    pub(super) const NONE: Self = Self {
        presented: DiskEpoch {
            number: 0,
            nonce: 0,
        },
        is_registered: true,
    };

    fn encode(self) -> String {
        let registered = if self.is_registered { "yes" } else { "no" };
        let DiskEpoch { number, nonce } = self.presented;
        format!("epoch {number}\nnonce {nonce:016x}\nregistered {registered}\n")
    }

    fn decode(lines: &mut Lines<'_>) -> Option<Self> {
        let number = field(lines, "epoch")?;
        let nonce: String = field(lines, "nonce")?;
        let nonce = u64::from_str_radix(&nonce, 16).ok()?;
        let is_registered = match field::<String>(lines, "registered")?.as_str() {
            "yes" => true,
            "no" => false,
            _ => return None,
        };
        Some(Self {
            presented: DiskEpoch { number, nonce },
            is_registered,
        })
    }
}

/// A data directory's cluster membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClusterBinding {
    /// Belongs to no cluster.
    None,
    /// Has promised to form this cluster and no other.
    Promised {
        cluster: ClusterId,
        initial_brokers: u32,
    },
    /// Belongs to a cluster that has formed.
    Member {
        cluster: ClusterId,
        /// The id that the cluster issued to this disk.
        replica: ReplicaId,
        /// Number of initial brokers, if this disk was one of them.
        initial_brokers: Option<u32>,
    },
}

impl ClusterBinding {
    /// The promised or joined cluster.
    pub(crate) fn cluster(self) -> Option<ClusterId> {
        match self {
            Self::Promised { cluster, .. } | Self::Member { cluster, .. } => Some(cluster),
            Self::None => None,
        }
    }

    pub(crate) fn replica(self) -> Option<ReplicaId> {
        match self {
            Self::Member { replica, .. } => Some(replica),
            Self::None | Self::Promised { .. } => None,
        }
    }

    pub(crate) fn initial_brokers(self) -> Option<u32> {
        match self {
            Self::Promised {
                initial_brokers, ..
            } => Some(initial_brokers),
            Self::Member {
                initial_brokers, ..
            } => initial_brokers,
            Self::None => None,
        }
    }

    fn encode(self) -> String {
        let word = match self {
            Self::None => "none",
            Self::Promised { .. } => "promised",
            Self::Member { .. } => "member",
        };
        format!(
            "bond {word}\ncluster {}\nreplica {}\nformed {}\n",
            or_none(self.cluster()),
            or_none(self.replica()),
            or_none(self.initial_brokers()),
        )
    }

    fn decode(lines: &mut Lines<'_>) -> Option<Self> {
        let word: String = field(lines, "bond")?;
        let cluster: Option<ClusterId> = optional(lines, "cluster")?;
        let replica: Option<u64> = optional(lines, "replica")?;
        let initial_brokers: Option<u32> = optional(lines, "formed")?;
        match (word.as_str(), cluster, replica, initial_brokers) {
            ("none", None, None, None) => Some(Self::None),
            ("promised", Some(cluster), None, Some(initial_brokers)) => Some(Self::Promised {
                cluster,
                initial_brokers,
            }),
            ("member", Some(cluster), Some(replica), initial_brokers) => Some(Self::Member {
                cluster,
                replica: ReplicaId::new(replica),
                initial_brokers,
            }),
            _ => None,
        }
    }
}

/// Why an identity file cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum IdentityDecodeError {
    Newer { format: u64 },
    Damaged { reason: String },
}

impl Identity {
    pub(super) fn encode(&self) -> Vec<u8> {
        let stopped = if self.stopped_cleanly {
            "cleanly"
        } else {
            "unclean"
        };
        let text = format!(
            "{MAGIC} {FORMAT}\ndisk {}\nbroker {}\nstarts {}\nstopped {stopped}\ncreated {}\n\
             {}{}",
            self.disk,
            self.broker,
            self.starts,
            self.created.as_millis(),
            self.bond.encode(),
            self.epoch.encode(),
        );
        let crc = crc32fast::hash(text.as_bytes());
        format!("{text}crc {crc:08x}\n").into_bytes()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, IdentityDecodeError> {
        let damaged = |reason: &str| IdentityDecodeError::Damaged {
            reason: reason.to_owned(),
        };
        let text = str::from_utf8(bytes).map_err(|_| damaged("it is not text"))?;
        let format = text.lines().next().and_then(|line| {
            let (magic, format) = line.split_once(' ')?;
            (magic == MAGIC).then(|| format.parse::<u64>().ok())?
        });
        match format {
            Some(FORMAT) => {}
            Some(format) if format > FORMAT && has_damaged_format(text) => {
                return Err(damaged(&format!(
                    "its format, {format}, does not match its checksum"
                )));
            }
            Some(format) if format > FORMAT => return Err(IdentityDecodeError::Newer { format }),
            _ => {
                return Err(damaged(
                    "its first line is not `strandline-data` and a format",
                ));
            }
        }
        let Some((body, crc)) = text.rsplit_once("crc ") else {
            return Err(damaged("its checksum is missing"));
        };
        let computed = format!("{:08x}\n", crc32fast::hash(body.as_bytes()));
        if crc != computed {
            return Err(damaged("its checksum does not match"));
        }
        Self::fields(body).ok_or_else(|| IdentityDecodeError::Damaged {
            reason: format!("its lines are not those of format {FORMAT}"),
        })
    }

    fn fields(body: &str) -> Option<Self> {
        let mut lines = body.lines();
        lines.next()?;
        let identity = Self {
            disk: field(&mut lines, "disk")?,
            broker: field(&mut lines, "broker")?,
            starts: field(&mut lines, "starts")?,
            stopped_cleanly: match field::<String>(&mut lines, "stopped")?.as_str() {
                "cleanly" => true,
                "unclean" => false,
                _ => return None,
            },
            created: Timestamp::from_millis(field(&mut lines, "created")?),
            bond: ClusterBinding::decode(&mut lines)?,
            epoch: Epoch::decode(&mut lines)?,
        };
        lines.next().is_none().then_some(identity)
    }
}

/// Whether the file would be valid with a known format in its first line.
fn has_damaged_format(text: &str) -> bool {
    let rest = text.split_once('\n').map_or("", |(_, rest)| rest);
    Identity::decode(format!("{MAGIC} {FORMAT}\n{rest}").as_bytes()).is_ok()
}

/// Parses the next line's value if the line has this name.
fn field<T: FromStr>(lines: &mut Lines<'_>, name: &str) -> Option<T> {
    let (found, value) = lines.next()?.split_once(' ')?;
    (found == name).then(|| value.parse().ok())?
}

/// Like [`field`], but returns `Some(None)` for the value `none`.
fn optional<T: FromStr>(lines: &mut Lines<'_>, name: &str) -> Option<Option<T>> {
    let text: String = field(lines, name)?;
    match text.as_str() {
        "none" => Some(None),
        text => text.parse().ok().map(Some),
    }
}

fn or_none(value: Option<impl Display>) -> String {
    value.map_or_else(|| "none".to_owned(), |value| value.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity() -> Identity {
        Identity {
            disk: DiskId::from_bytes([0xab; 16]),
            broker: 3,
            starts: 17,
            stopped_cleanly: false,
            created: Timestamp::from_millis(1_790_000_000_000),
            bond: ClusterBinding::Member {
                cluster: ClusterId::from_bytes([0xcd; 16]),
                replica: ReplicaId::new(4),
                initial_brokers: Some(3),
            },
            epoch: Epoch {
                presented: DiskEpoch {
                    number: 16,
                    nonce: 0x0123_4567_89ab_cdef,
                },
                is_registered: false,
            },
        }
    }

    /// Appends the checksum line.
    fn summed(text: &str) -> Vec<u8> {
        let crc = crc32fast::hash(text.as_bytes());
        format!("{text}crc {crc:08x}\n").into_bytes()
    }

    #[test]
    fn golden_bytes_and_round_trip() {
        let bytes = identity().encode();
        let text = "strandline-data 3\ndisk abababababababababababababababab\nbroker 3\nstarts 17\n\
                    stopped unclean\ncreated 1790000000000\nbond member\n\
                    cluster cdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcd\nreplica 4\nformed 3\n\
                    epoch 16\nnonce 0123456789abcdef\nregistered no\n";
        assert_eq!(
            String::from_utf8(bytes.clone()).unwrap(),
            String::from_utf8(summed(text)).unwrap()
        );
        assert_eq!(Identity::decode(&bytes), Ok(identity()));
    }

    #[test]
    fn every_bond_is_read_back() {
        let cluster = ClusterId::from_bytes([0x01; 16]);
        for bond in [
            ClusterBinding::None,
            ClusterBinding::Promised {
                cluster,
                initial_brokers: 5,
            },
            ClusterBinding::Member {
                cluster,
                replica: ReplicaId::new(7),
                initial_brokers: None,
            },
        ] {
            let stored = Identity { bond, ..identity() };
            assert_eq!(Identity::decode(&stored.encode()), Ok(stored));
        }
    }

    #[test]
    fn a_bond_without_its_cluster_is_damage() {
        let text = String::from_utf8(identity().encode()).unwrap();
        let (text, _) = text.rsplit_once("crc ").unwrap();
        let text = text.replace("cluster cdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcd", "cluster none");
        assert!(matches!(
            Identity::decode(&summed(&text)),
            Err(IdentityDecodeError::Damaged { .. })
        ));
    }

    #[test]
    fn every_cut_and_every_flipped_bit_is_noticed() {
        let bytes = identity().encode();
        for cut in 0..bytes.len() {
            assert!(Identity::decode(&bytes[..cut]).is_err(), "cut at {cut}");
        }
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            let decoded = Identity::decode(&flipped);
            assert!(
                matches!(decoded, Err(IdentityDecodeError::Damaged { .. })),
                "bit {bit}"
            );
        }
    }

    #[test]
    fn a_later_format_is_not_reported_as_damage() {
        let later = b"strandline-data 4\nwhatever comes\n";
        assert_eq!(
            Identity::decode(later),
            Err(IdentityDecodeError::Newer { format: 4 })
        );
        for older in [
            &b"strandline-data 0\n"[..],
            b"strandline-data x\n",
            b"",
            b"\xff",
        ] {
            assert!(matches!(
                Identity::decode(older),
                Err(IdentityDecodeError::Damaged { .. })
            ));
        }
    }
}
