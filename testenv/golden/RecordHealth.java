import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.netflix.spinnaker.clouddriver.kubernetes.description.manifest.KubernetesManifest;
import com.netflix.spinnaker.clouddriver.kubernetes.model.Manifest;
import com.netflix.spinnaker.clouddriver.kubernetes.op.handler.KubernetesHandler;
import java.io.PrintWriter;

/** Reads a JSON array of cases from standard input, and writes each object's status to the file args[0]. */
public final class RecordHealth {
  public static void main(String[] args) throws Exception {
    ObjectMapper mapper = new ObjectMapper();
    try (PrintWriter out = new PrintWriter(args[0], "UTF-8")) {
      for (JsonNode entry : mapper.readTree(System.in)) {
        JsonNode object = entry.get("object");
        String handlerClass =
            KubernetesHandler.class.getPackageName() + ".Kubernetes" + object.get("kind").asText() + "Handler";
        KubernetesHandler handler = (KubernetesHandler) Class.forName(handlerClass).getConstructor().newInstance();
        Manifest.Status status = handler.status(mapper.convertValue(object, KubernetesManifest.class));

        ObjectNode line = mapper.createObjectNode();
        line.set("name", entry.get("name"));
        line.put("stable", status.getStable().isState());
        line.put("failed", status.getFailed().isState());
        line.put("message", (status.getFailed().isState() ? status.getFailed() : status.getStable()).getMessage());
        line.set("digest", entry.get("digest"));
        out.print(line + "\n");
      }
    }
  }
}
