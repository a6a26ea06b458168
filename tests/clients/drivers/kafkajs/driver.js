// Drives kafkajs. `../../driver.py` has the commands.
//
// It has no consumers without a group, and none that stop at an offset out of range: such a consumer here has a group of its own,
// and what kafkajs logs before it resets the offset counts as an error.

const fs = require('node:fs')
const readline = require('node:readline')
const { randomUUID } = require('node:crypto')
const { Kafka, CompressionTypes, CompressionCodecs, ConfigResourceTypes, logLevel } = require('kafkajs')
const { Encoder: ZstdEncoder, Decoder: ZstdDecoder } = require('@toondepauw/node-zstd')
const lz4 = require('lz4-napi')

// kafkajs includes only gzip. The other codecs are separate packages.
CompressionCodecs[CompressionTypes.Snappy] = require('kafkajs-snappy')
CompressionCodecs[CompressionTypes.LZ4] = () => ({
  compress: async encoder => lz4.compressFrame(encoder.buffer),
  decompress: async buffer => lz4.decompressFrame(buffer),
})
CompressionCodecs[CompressionTypes.ZSTD] = () => ({
  compress: async encoder => new ZstdEncoder(3).encode(encoder.buffer),
  decompress: async buffer => new ZstdDecoder().decode(buffer),
})

const CODECS = { none: 'None', gzip: 'GZIP', snappy: 'Snappy', lz4: 'LZ4', zstd: 'ZSTD' }
const ACKS = { 0: 0, 1: 1, all: -1 }
const SOURCE_OF_SET = 1

let errors = []
const logCreator = () => entry => {
  if (/out of range/i.test(entry.log.message)) errors.push({ code: 'OFFSET_OUT_OF_RANGE', message: entry.log.message })
  // The consumer itself reports only that it found no coordinator.
  if (/group authorization/i.test(entry.log.error)) errors.push({ code: 'GROUP_AUTHORIZATION_FAILED', message: entry.log.error })
  console.error(entry.log.timestamp, entry.label, entry.log.message, entry.log.error ?? '')
}
const brokers = process.argv[2].split(',')
// A crashed consumer restarts after its last retry delay, which by default reaches 30 s.
const newKafka = options => new Kafka({ logLevel: logLevel.WARN, logCreator, retry: { maxRetryTime: 1000 }, ...options })
let kafka = newKafka({ brokers })
// kafkajs leaves its group before a restart, and does not catch the error from a stale coordinator.
process.on('unhandledRejection', error => console.error('unhandled', error))

const errorOf = error => ({ code: error.type ?? error.name, message: error.message })
const toBuffer = text => (text === null ? null : Buffer.from(text, 'latin1'))
const toText = buffer => (buffer === null ? null : buffer.toString('latin1'))

// Headers are an object: a name that occurs twice has a list of values.
function toHeaders(pairs) {
  const headers = {}
  for (const [name, value] of pairs) (headers[name] ??= []).push(toBuffer(value))
  return headers
}

const toPairs = headers =>
  Object.entries(headers).flatMap(([name, values]) => [values].flat().map(value => [name, toText(value)]))

let producer, transaction, settings, consumer, topicRead, polled, notify
let records = []
let lazyAdmin

async function admin() {
  if (!lazyAdmin) {
    lazyAdmin = kafka.admin()
    await lazyAdmin.connect()
  }
  return lazyAdmin
}

const commands = {
  about: () => ({
    version: require('kafkajs/package.json').version,
    codecs: Object.keys(CODECS),
    protocols: ['classic'],
    lacks: ['null headers', 'consumers without a group'],
  }),

  secure({ ca, certificate, key, mechanism, user, secret }) {
    const read = path => (path === null ? undefined : fs.readFileSync(path, 'utf8'))
    const login = { username: user, password: secret, oauthBearerProvider: async () => ({ value: secret }) }
    const sasl = mechanism === null ? undefined : { mechanism: mechanism.toLowerCase(), ...login }
    kafka = newKafka({ brokers, ssl: { ca: read(ca), cert: read(certificate), key: read(key) }, sasl })
  },

  use_file({ path }) {
    kafka = newKafka(JSON.parse(fs.readFileSync(path, 'utf8')))
  },

  async open_producer({ acks, codec, idempotent, transactional_id }) {
    settings = { acks: ACKS[acks], compression: CompressionTypes[CODECS[codec]] }
    producer = kafka.producer({ idempotent, transactionalId: transactional_id, allowAutoTopicCreation: false })
    await producer.connect()
  },

  async send({ topic, records }) {
    const messages = records.map(({ partition, timestamp, key, value, headers }) => ({
      partition,
      timestamp: timestamp === null ? undefined : String(timestamp),
      key: toBuffer(key),
      value: toBuffer(value),
      headers: toHeaders(headers),
    }))
    const results = await (transaction ?? producer).send({ topic, messages, ...settings })
    // kafkajs returns only the first offset of each partition.
    const next = new Map(results?.map(({ partition, baseOffset }) => [partition, Number(baseOffset)]))
    const offsets = records.map(({ partition }) => {
      if (!next.has(partition)) return null
      next.set(partition, next.get(partition) + 1)
      return next.get(partition) - 1
    })
    return { offsets }
  },

  async begin_transaction() {
    transaction = await producer.transaction()
  },

  send_offsets: ({ topic, group, offset }) =>
    transaction.sendOffsets({ consumerGroupId: group, topics: [{ topic, partitions: [{ partition: 0, offset: String(offset) }] }] }),

  async end_transaction({ commit }) {
    const ending = transaction
    transaction = undefined
    await (commit ? ending.commit() : ending.abort())
  },

  close_producer: () => producer.disconnect(),

  async open_consumer({ topic, group, isolation, fetch_bytes }) {
    consumer = kafka.consumer({
      groupId: group ?? `alone-${randomUUID()}`,
      readUncommitted: isolation === 'read_uncommitted',
      maxBytesPerPartition: fetch_bytes,
      sessionTimeout: 6000,
      heartbeatInterval: 500,
      allowAutoTopicCreation: false,
      // The consumer stops only after its last fetch returns.
      maxWaitTimeInMs: 500,
    })
    consumer.on(consumer.events.CRASH, ({ payload: { error, restart } }) => {
      if (!restart) errors.push(errorOf(error.cause ?? error))
    })
    topicRead = topic
    records = []
    errors = []
    polled = new Map()
    await consumer.connect()
    await consumer.subscribe({ topics: [topic], fromBeginning: true })
    await consumer.run({
      autoCommit: group === null,
      eachBatch: async ({ batch }) => {
        for (const { offset, timestamp, key, value, headers } of batch.messages) {
          records.push({
            partition: batch.partition,
            offset: Number(offset),
            timestamp: Number(timestamp),
            key: toText(key),
            value: toText(value),
            headers: toPairs(headers),
          })
        }
        notify?.()
      },
    })
  },

  async poll({ max_wait_ms }) {
    if (records.length === 0) {
      let timer
      await new Promise(resolve => {
        notify = resolve
        timer = setTimeout(resolve, max_wait_ms)
      })
      clearTimeout(timer)
    }
    const answer = { records, errors }
    for (const { partition, offset } of records) polled.set(partition, offset + 1)
    records = []
    errors = []
    return answer
  },

  async commit() {
    const places = [...polled].map(([partition, offset]) => ({ topic: topicRead, partition, offset: String(offset) }))
    polled.clear()
    if (places.length > 0) await consumer.commitOffsets(places)
  },

  close_consumer: () => consumer.disconnect(),

  async create_topic({ topic, partitions, configs }) {
    const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }))
    const isNew = await (await admin()).createTopics({ topics: [{ topic, numPartitions: partitions, configEntries }] })
    if (!isNew) throw Object.assign(new Error(topic), { type: 'TOPIC_ALREADY_EXISTS' })
  },

  async describe_topic({ topic }) {
    const { topics } = await (await admin()).fetchTopicMetadata({ topics: [topic] })
    return { partitions: topics[0].partitions.length }
  },

  delete_topic: async ({ topic }) => (await admin()).deleteTopics({ topics: [topic] }),

  add_partitions: async ({ topic, total }) =>
    (await admin()).createPartitions({ topicPartitions: [{ topic, count: total }] }),

  async describe_configs({ topic }) {
    const resources = [{ type: ConfigResourceTypes.TOPIC, name: topic }]
    const found = await (await admin()).describeConfigs({ resources, includeSynonyms: false })
    const entries = found.resources[0].configEntries
    return Object.fromEntries(
      entries.map(({ configName, configValue, configSource }) => [
        configName,
        { value: configValue, is_set: configSource === SOURCE_OF_SET },
      ])
    )
  },

  set_config: ({ topic, name, value }) => alterConfigs(topic, [{ name, value }]),
  delete_config: ({ topic }) => alterConfigs(topic, []),

  list_groups: async () => ({ groups: (await (await admin()).listGroups()).groups.map(({ groupId }) => groupId) }),

  async describe_group({ group }) {
    const { groups } = await (await admin()).describeGroups([group])
    return { state: groups[0].state, members: groups[0].members.length }
  },

  async committed({ group, topic }) {
    const [found] = await (await admin()).fetchOffsets({ groupId: group, topics: [topic] })
    return { offsets: Object.fromEntries(found.partitions.map(({ partition, offset }) => [partition, Number(offset)])) }
  },

  delete_group: async ({ group }) => void (await (await admin()).deleteGroups([group])),

  async list_offsets({ topic, partition, at }) {
    const kafkaAdmin = await admin()
    const isTime = typeof at === 'number'
    const all = isTime ? await kafkaAdmin.fetchTopicOffsetsByTimestamp(topic, at) : await kafkaAdmin.fetchTopicOffsets(topic)
    const found = all.find(offsets => offsets.partition === partition)
    return { offset: Number(at === 'earliest' ? found.low : found.offset) }
  },

  delete_records: async ({ topic, partition, before }) =>
    (await admin()).deleteTopicRecords({ topic, partitions: [{ partition, offset: String(before) }] }),
}

// kafkajs supports only AlterConfigs, which replaces all configs.
async function alterConfigs(topic, configEntries) {
  const resources = [{ type: ConfigResourceTypes.TOPIC, name: topic, configEntries }]
  await (await admin()).alterConfigs({ resources, validateOnly: false })
}

async function answer({ do: name, ...args }) {
  if (!commands[name]) return { error: { code: 'NOT_IN_CLIENT', message: `it has no ${name}` } }
  try {
    return (await commands[name](args)) || {}
  } catch (error) {
    return { error: errorOf(error) }
  }
}

async function serve() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await answer(JSON.parse(line))))
  }
  process.exit()
}

serve()
