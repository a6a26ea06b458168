import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.ApiVersionsRequest;
import org.apache.kafka.common.requests.ApiVersionsResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.utils.Utils;

/** The call of kafka-broker-api-versions, which the Admin client does not offer. */
final class ApiVersionsCall {
    private static final short VERSION = 3;
    private static final int TIMEOUT_MS = 90_000;

    /** The range of versions of each API, by its name. */
    static Map<String, String> make(String address) throws IOException {
        var header = new RequestHeader(ApiKeys.API_VERSIONS, VERSION, "answers", 1);
        byte[] request = Utils.toArray(new ApiVersionsRequest.Builder().build(VERSION).serializeWithHeader(header));
        try (var socket = new Socket(Utils.getHost(address), Utils.getPort(address))) {
            socket.setSoTimeout(TIMEOUT_MS);
            var output = new DataOutputStream(socket.getOutputStream());
            output.writeInt(request.length);
            output.write(request);
            var input = new DataInputStream(socket.getInputStream());
            var frame = ByteBuffer.wrap(input.readNBytes(input.readInt()));
            var ranges = new TreeMap<String, String>();
            for (var api : ((ApiVersionsResponse) AbstractResponse.parseResponse(frame, header)).data().apiKeys()) {
                ranges.put(ApiKeys.forId(api.apiKey()).name, api.minVersion() + " to " + api.maxVersion());
            }
            return ranges;
        }
    }
}
