package io.fairlead.clouddriver;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spectator.api.NoopRegistry;
import com.netflix.spinnaker.cats.provider.Provider;
import com.netflix.spinnaker.clouddriver.jobs.JobExecutor;
import com.netflix.spinnaker.clouddriver.jobs.JobRequest;
import com.netflix.spinnaker.clouddriver.jobs.JobResult;
import com.netflix.spinnaker.clouddriver.kubernetes.config.KubernetesConfigurationProperties;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinitionSource;
import com.netflix.spinnaker.fiat.shared.FiatClientConfigurationProperties;
import com.netflix.spinnaker.fiat.shared.FiatStatus;
import com.netflix.spinnaker.kork.dynamicconfig.DynamicConfigService;
import io.fairlead.clouddriver.core.Part;
import io.fairlead.clouddriver.core.accounts.AccountSourceTest;
import io.fairlead.clouddriver.core.base.Beans;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.io.IOException;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.objectweb.asm.ClassReader;
import org.objectweb.asm.ClassWriter;
import org.objectweb.asm.MethodVisitor;
import org.objectweb.asm.Opcodes;
import org.objectweb.asm.Type;
import org.objectweb.asm.tree.AbstractInsnNode;
import org.objectweb.asm.tree.ClassNode;
import org.objectweb.asm.tree.InsnList;
import org.objectweb.asm.tree.InsnNode;
import org.objectweb.asm.tree.MethodInsnNode;
import org.objectweb.asm.tree.MethodNode;
import org.objectweb.asm.tree.TypeInsnNode;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.core.ResolvableType;
import org.springframework.util.FileSystemUtils;

/** Starts the compiled plugin with parts that are deleted or broken, and uses it with a fake bridge. */
class OptionalPartsTest {
  private static final String OPTIONAL_DIR = "io/fairlead/clouddriver/optional/";
  private static final String LIST = FakeBridge.list(true, "prod", "fleet")
      .replace("{\"name\":\"fleet\",\"definition\"", "{\"name\":\"fleet\",\"group\":true,\"definition\"");

  @TempDir Path dir;
  private final Map<String, Object> extraBeans = new HashMap<>();
  private Path classes;
  private FakeBridge bridge;
  private DefaultListableBeanFactory beans;
  private JobExecutor executor;

  static Stream<String> partNames() {
    return OptionalParts.ALL.stream().map(part -> part.name);
  }

  @BeforeEach
  void copyClasses() throws Exception {
    classes = dir.resolve("classes");
    FileSystemUtils.copyRecursively(Path.of(FairleadPluginTest.PLUGIN_CLASSES.toURI()), classes);
    bridge = new FakeBridge(dir);
    bridge.execute = (request, out) -> FakeBridge.exit(out, "{}");
    extraBeans.put("manifestController", createController(Clouddriver.MANIFEST_CONTROLLER));
    extraBeans.put("jobController", createController(Clouddriver.JOB_CONTROLLER));
  }

  /** Returns an object of a class with the given name, and with the fields that the health part replaces. */
  private static Object createController(String className) throws ReflectiveOperationException {
    ClassWriter writer = new ClassWriter(ClassWriter.COMPUTE_MAXS);
    String parent = Type.getInternalName(Controller.class);
    writer.visit(Opcodes.V11, Opcodes.ACC_PUBLIC, className.replace('.', '/'), null, parent, null);
    MethodVisitor constructor = writer.visitMethod(Opcodes.ACC_PUBLIC, "<init>", "()V", null, null);
    constructor.visitVarInsn(Opcodes.ALOAD, 0);
    constructor.visitMethodInsn(Opcodes.INVOKESPECIAL, parent, "<init>", "()V", false);
    constructor.visitInsn(Opcodes.RETURN);
    constructor.visitMaxs(0, 0);
    byte[] code = writer.toByteArray();

    return new ClassLoader(Controller.class.getClassLoader()) {
      final Class<?> type = defineClass(className, code, 0, code.length);
    }.type.getConstructor().newInstance();
  }

  /** The superclass of the fake controllers. */
  public static class Controller {
    Runnable requestQueue = () -> {};
    List<Object> jobProviders = List.of();
  }

  @AfterEach
  void stop() {
    if (beans != null) {
      beans.destroySingletons();
    }
    bridge.close();
  }

  /** Starts the plugin as Spring would, and waits until it has reported its self-check. */
  private void start(Predicate<String> isHidden) throws Exception {
    Map<String, Object> settings = new HashMap<>(FairleadPluginTest.SQL_CACHE);
    settings.put(Settings.PREFIX + "bridge", bridge.settings().bridge);
    settings.put(Settings.PREFIX + "secretFile", dir + "/secret");
    beans = FairleadPluginTest.start(classes.toUri().toURL(), isHidden, settings);
    Beans.register(beans, "properties", KubernetesConfigurationProperties.class,
        KubernetesConfigurationProperties::new);
    Beans.register(beans, "jobExecutor", JobExecutor.class,
        () -> Proxies.wrap(JobExecutor.class, (method, arguments) -> null));
    extraBeans.forEach((name, bean) -> Beans.register(beans, name, ResolvableType.forInstance(bean), () -> bean));
    beans.preInstantiateSingletons();
    executor = beans.getBean(JobExecutor.class);

    bridge.accountLists.add(LIST);
    AccountSourceTest.eventually(() -> bridge.statusCalls.get() == 1);
    // The second status request shows that the plugin has handled the first response.
    bridge.accountLists.add("{\"unchanged\":true}");
    AccountSourceTest.eventually(() -> bridge.statusCalls.get() == 2);
  }

  private void start() throws Exception {
    start(name -> false);
  }

  private void delete(String directory) throws IOException {
    assertTrue(FileSystemUtils.deleteRecursively(classes.resolve(directory)), directory);
  }

  private void changePart(String name, Consumer<ClassNode> change) throws IOException {
    String className = OptionalParts.ALL.stream().filter(part -> part.name.equals(name)).findFirst().orElseThrow()
        .className;
    Path file = classes.resolve(className.replace('.', '/') + ".class");
    ClassNode type = new ClassNode();
    new ClassReader(Files.readAllBytes(file)).accept(type, 0);
    change.accept(type);

    ClassWriter writer = new ClassWriter(ClassWriter.COMPUTE_MAXS);
    type.accept(writer);
    Files.write(file, writer.toByteArray());
  }

  private static InsnList throwNew(Class<? extends Throwable> failure) {
    String type = Type.getInternalName(failure);
    InsnList code = new InsnList();
    code.add(new TypeInsnNode(Opcodes.NEW, type));
    code.add(new InsnNode(Opcodes.DUP));
    code.add(new MethodInsnNode(Opcodes.INVOKESPECIAL, type, "<init>", "()V"));
    code.add(new InsnNode(Opcodes.ATHROW));
    return code;
  }

  /** Makes the constructor throw at its end, when it has already added its beans. */
  private static void breakConstructor(ClassNode type) {
    for (MethodNode method : type.methods) {
      for (AbstractInsnNode instruction : method.instructions.toArray()) {
        if (method.name.equals("<init>") && instruction.getOpcode() == Opcodes.RETURN) {
          method.instructions.insertBefore(instruction, throwNew(IllegalStateException.class));
          method.instructions.remove(instruction);
        }
      }
    }
  }

  private static void breakMethods(ClassNode type) {
    for (Method declared : Part.class.getMethods()) {
      MethodNode stub =
          new MethodNode(Opcodes.ACC_PUBLIC, declared.getName(), Type.getMethodDescriptor(declared), null, null);
      stub.instructions = throwNew(NoSuchMethodError.class);
      type.methods.removeIf(method -> method.name.equals(stub.name) && method.desc.equals(stub.desc));
      type.methods.add(stub);
    }
  }

  private JobResult<String> run(String account, String... arguments) {
    List<String> command = new ArrayList<>(List.of("agent://" + account));
    command.addAll(List.of(arguments));
    return executor.runJob(new JobRequest(command));
  }

  private List<JsonNode> listCommands() {
    return bridge.requests.stream().filter(request -> request.has("arguments")).collect(Collectors.toList());
  }

  private void assertCoreWorks() {
    assertCoreWorks("");
  }

  /** Asserts that the core works, and that an account can be changed unless the failed part is that for health. */
  private void assertCoreWorks(String failedPart) {
    CredentialsDefinitionSource<?> source = beans.getBean("fairleadAccountSource", CredentialsDefinitionSource.class);
    assertEquals(List.of("fleet", "prod", "stock"),
        source.getCredentialsDefinitions().stream().map(CredentialsDefinition::getName).collect(Collectors.toList()));
    JobResult<String> change = run("prod", "apply", "-f", "-");
    if (failedPart.equals("health")) {
      assertTrue(change.getError().contains("account \"prod\" cannot be changed"), change.getError());
      assertEquals(List.of(), listCommands());
      assertEquals(JobResult.Result.SUCCESS, run("prod", "get", "pod", "web").getResult());
    } else {
      assertEquals(JobResult.Result.SUCCESS, change.getResult(), change.getError());
    }
    assertEquals("prod", listCommands().get(0).path("account").asText());
    assertEquals("kubernetes", beans.getBean("fairleadAnchors", Provider.class).getProviderName());
    assertEquals("UP", beans.getBean(HealthIndicator.class).health().getStatus().getCode());
  }

  /** Asserts that the bridge has received exactly one warning about parts, so all other parts are working. */
  private void assertOnlyWarning(String expectedStart) {
    List<String> warnings = listPartWarnings();
    assertEquals(1, warnings.size(), warnings.toString());
    assertTrue(warnings.get(0).startsWith(expectedStart), warnings.get(0));
  }

  private List<String> listPartWarnings() {
    List<String> warnings = new ArrayList<>();
    bridge.lastStatusRequest.at("/selfCheck/warnings").forEach(warning -> warnings.add(warning.asText()));
    warnings.removeIf(warning -> !warning.startsWith("the plugin's"));
    return warnings;
  }

  /** Asserts that a group can be changed unless the part for rollouts is the broken one. */
  private void assertGroupWrites(String brokenPart) {
    int sent = listCommands().size();
    JobResult<String> result = run("fleet", "delete", "pod", "web");
    if (!brokenPart.equals("rollout")) {
      assertEquals(JobResult.Result.SUCCESS, result.getResult(), result.getError());
      assertEquals("{}", listCommands().get(sent).path("access").toString(), "the bridge must check permissions");
      return;
    }

    assertEquals(JobResult.Result.FAILURE, result.getResult());
    assertFalse(result.isKilled());
    assertTrue(result.getError().contains("group \"fleet\" cannot be changed"), result.getError());
    assertEquals(sent, listCommands().size());
  }

  @Test
  void loadsAllParts() throws Exception {
    start();

    assertCoreWorks();
    assertEquals(List.of(), listPartWarnings());
    assertGroupWrites("");
    for (String field : List.of("/selfCheck/fiatEnabled", "/selfCheck/readPath", "/cacheReads", "/webServer")) {
      assertFalse(bridge.lastStatusRequest.at(field).isMissingNode(), field);
    }
  }

  @Test
  void fiatPartAddsAccessToCommandsOnGroups() throws Exception {
    extraBeans.put("fiatStatus",
        new FiatStatus(new NoopRegistry(), DynamicConfigService.NOOP, new FiatClientConfigurationProperties()));
    start();

    run("prod", "delete", "pod", "web");
    run("fleet", "get", "pod", "web");
    run("fleet", "delete", "pod", "web");

    List<JsonNode> commands = listCommands();
    assertEquals("{}", commands.get(0).path("access").toString());
    assertEquals("{\"source\":\"SOURCE_ACCOUNTS_HEADER\"}", commands.get(1).path("access").toString());
    assertTrue(commands.get(2).path("access").has("accounts"), commands.get(2).toString());
  }

  @Test
  void coreWorksAlone() throws Exception {
    delete(OPTIONAL_DIR);
    start();

    assertCoreWorks();
    assertOnlyWarning("the plugin's jar lacks these optional parts: " + partNames().collect(Collectors.joining(", ")));
    assertGroupWrites("rollout");
    assertFalse(bridge.lastStatusRequest.path("selfCheck").has("fiatEnabled"), "unknown is not false");
  }

  @Test
  void coreAloneReadsGroupsAsUnknownUser() throws Exception {
    delete(OPTIONAL_DIR);
    start();

    assertEquals(JobResult.Result.SUCCESS, run("fleet", "get", "pod", "web").getResult());
    assertEquals("{}", listCommands().get(0).path("access").toString(), "the bridge must check permissions");
  }

  @ParameterizedTest
  @MethodSource("partNames")
  void skipsAbsentPart(String name) throws Exception {
    delete(OPTIONAL_DIR + name);
    start();

    assertCoreWorks();
    assertOnlyWarning("the plugin's jar lacks these optional parts: " + name + ";");
    assertGroupWrites(name);
  }

  @ParameterizedTest
  @MethodSource("partNames")
  void skipsPartThatThrowsWhileItIsCreated(String name) throws Exception {
    changePart(name, OptionalPartsTest::breakConstructor);
    start();

    assertCoreWorks(name);
    assertOnlyWarning("the plugin's part \"" + name + "\" failed to load (java.lang.IllegalStateException)");
    assertGroupWrites(name);
    assertEquals(!name.equals("rollout"), beans.containsBean("fairleadTaskLeases"));
  }

  @ParameterizedTest
  @MethodSource("partNames")
  void skipsEveryCallThatThrows(String name) throws Exception {
    changePart(name, OptionalPartsTest::breakMethods);
    start();

    assertCoreWorks(name);
    assertOnlyWarning("the plugin's part \"" + name + "\" failed to extend ");
    assertGroupWrites(name);
  }

  @Test
  void rejectsChangesIfHealthPartFindsNoController() throws Exception {
    extraBeans.remove("manifestController");
    start();

    assertCoreWorks("health");
    assertGroupWrites("health");
  }

  @Test
  void skipsServiceThatCannotStart() throws Exception {
    Files.delete(classes.resolve(OPTIONAL_DIR + "shared/InClusterConfig.class"));
    start();

    assertCoreWorks();
    String warnings = listPartWarnings().toString();
    assertTrue(warnings.contains("\"inspections\" failed to start fairleadInspections"), warnings);
  }

  @Test
  void skipsPartIfClouddriverLacksItsClass() throws Exception {
    String moved = RequiredClasses.BY_PART.get("rollout").get(0);
    start(moved::equals);

    assertCoreWorks();
    assertOnlyWarning("the plugin's part \"rollout\" failed to load (java.lang.NoClassDefFoundError: " + moved);
    assertGroupWrites("rollout");
  }
}
