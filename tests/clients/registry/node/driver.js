// Confluent's registry client, or that of KafkaJS. See `../clients.py`. Each command gets a new one, with empty caches.
const readline = require('node:readline')

const [name, url] = process.argv.slice(2)

function confluent({ kind, topic, name, imported, schema, set }) {
  const library = require('@confluentinc/schemaregistry')
  const protobuf = require('@bufbuild/protobuf')
  const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt')
  const client = new library.SchemaRegistryClient({ baseURLs: [url] })
  const prefix = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'Json' }[kind]
  const create = (role, settings) => new library[prefix + role](client, library.SerdeType.VALUE, settings)
  return {
    async write(value) {
      if (kind === 'PROTOBUF') {
        const registry = protobuf.createFileRegistry(protobuf.fromBinary(FileDescriptorSetSchema, Buffer.from(set, 'hex')))
        const message = protobuf.fromJson(registry.getMessage('shop.Order'), value)
        return create('Serializer', { autoRegisterSchemas: true, registry }).serialize(topic, message)
      }
      await client.register(name, { schemaType: kind, schema: imported })
      await client.register(`${topic}-value`, { schemaType: kind, schema, references: [{ name, subject: name, version: 1 }] })
      return create('Serializer', { useLatestVersion: true }).serialize(topic, value)
    },
    read: (framed) => create('Deserializer', {}).deserialize(topic, framed),
  }
}

function kafkajs({ kind, topic, name, imported, schema }) {
  const { SchemaRegistry } = require('@kafkajs/confluent-schema-registry')
  const client = new SchemaRegistry({ host: url })
  return {
    async write(value) {
      await client.register({ type: kind, schema: imported }, { subject: name })
      const references = [{ name, subject: name, version: 1 }]
      const { id } = await client.register({ type: kind, schema, references }, { subject: `${topic}-value` })
      return client.encode(id, value)
    },
    read: (framed) => client.decode(framed),
  }
}

async function answer(command) {
  const client = { confluent, kafkajs }[name](command)
  if (command.do === 'read') return client.read(Buffer.from(command.framed, 'hex'))
  return { framed: (await client.write(command.value)).toString('hex') }
}

readline.createInterface({ input: process.stdin }).on('line', async (line) => {
  const result = await answer(JSON.parse(line)).catch((error) => ({ error: { code: error.name, message: error.stack } }))
  console.log(JSON.stringify(result, (key, value) => (key === '$typeName' ? undefined : value)))
})
