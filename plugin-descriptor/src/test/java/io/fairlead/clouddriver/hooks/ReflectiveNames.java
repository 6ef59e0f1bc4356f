package io.fairlead.clouddriver.hooks;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import org.objectweb.asm.Handle;
import org.objectweb.asm.Opcodes;
import org.objectweb.asm.Type;
import org.objectweb.asm.tree.AbstractInsnNode;
import org.objectweb.asm.tree.ClassNode;
import org.objectweb.asm.tree.FieldInsnNode;
import org.objectweb.asm.tree.InsnNode;
import org.objectweb.asm.tree.InvokeDynamicInsnNode;
import org.objectweb.asm.tree.LdcInsnNode;
import org.objectweb.asm.tree.MethodInsnNode;
import org.objectweb.asm.tree.MethodNode;
import org.objectweb.asm.tree.analysis.Analyzer;
import org.objectweb.asm.tree.analysis.AnalyzerException;
import org.objectweb.asm.tree.analysis.SourceInterpreter;
import org.objectweb.asm.tree.analysis.SourceValue;

/**
 * Finds the string constants that the compiled plugin uses as the name of a class or member: those that it passes to a
 * reflective lookup, those that it compares with the name of a class or method, and qualified class names.
 *
 * <p>It follows a constant through variables, parameters, lambdas, static fields and constant collections. It does not
 * follow a name that is assembled at run time, returned by a method, or kept in an instance field.
 */
final class ReflectiveNames {
  private static final Pattern LOOKUP = Pattern.compile("java/lang/Class\\.(forName|get(Declared)?(Method|Field))"
      + "|java/lang/ClassLoader\\.loadClass|org/springframework/util/(ClassUtils\\..*|ReflectionUtils\\.find.*)");
  private static final Pattern NAME_GETTER =
      Pattern.compile("java/lang/(Class|reflect/Method|reflect/Field)\\.get(Simple)?Name");
  private static final Pattern COMPARISON =
      Pattern.compile("java/lang/String\\.(equals|endsWith)|java/util/\\w+\\.(equals|contains|containsKey)");
  private static final Pattern COLLECTION_ACCESS = Pattern.compile("java/util/\\w+\\.(of|iterator|next)");
  private static final Pattern CLASS_NAME = Pattern.compile("([a-z]\\w*\\.){2,}[A-Z][\\w$]*");

  /** The seam of each instruction that loads a string constant. */
  private final Map<LdcInsnNode, String> constants = new HashMap<>();
  /** The instructions whose values each instruction passes on. */
  private final Map<AbstractInsnNode, Set<AbstractInsnNode>> inputs = new HashMap<>();
  /** A placeholder instruction for each parameter and static field. */
  private final Map<String, AbstractInsnNode> variables = new HashMap<>();
  private final List<SourceValue> lookups = new ArrayList<>();
  private final List<List<? extends SourceValue>> comparisons = new ArrayList<>();

  ReflectiveNames(List<ClassNode> plugin) throws AnalyzerException {
    for (ClassNode type : plugin) {
      for (MethodNode method : type.methods) {
        new Analyzer<>(new Recorder(type, method)).analyze(type.name, method);
      }
    }
  }

  /** Returns all string constants by seam. */
  Map<String, Set<String>> listConstants() {
    return groupBySeam(constants.keySet());
  }

  /** Returns the reflective names by seam. */
  Map<String, Set<String>> listNames() {
    Set<AbstractInsnNode> names = new HashSet<>();
    lookups.forEach(argument -> names.addAll(findOrigins(argument)));
    for (List<? extends SourceValue> operands : comparisons) {
      Set<AbstractInsnNode> origins = new HashSet<>();
      operands.forEach(operand -> origins.addAll(findOrigins(operand)));
      if (origins.stream().anyMatch(origin -> isCallOf(NAME_GETTER, origin))) {
        names.addAll(origins);
      }
    }
    constants.keySet().stream().filter(load -> CLASS_NAME.matcher((String) load.cst).matches()).forEach(names::add);
    return groupBySeam(names);
  }

  private Map<String, Set<String>> groupBySeam(Set<? extends AbstractInsnNode> instructions) {
    Map<String, Set<String>> bySeam = new TreeMap<>();
    constants.forEach((load, seam) -> {
      if (instructions.contains(load)) {
        bySeam.computeIfAbsent(seam, absent -> new TreeSet<>()).add((String) load.cst);
      }
    });
    return bySeam;
  }

  private Set<AbstractInsnNode> findOrigins(SourceValue value) {
    Set<AbstractInsnNode> origins = new HashSet<>();
    Deque<AbstractInsnNode> pending = new ArrayDeque<>(value.insns);
    while (!pending.isEmpty()) {
      AbstractInsnNode next = pending.pop();
      if (origins.add(next)) {
        pending.addAll(inputs.getOrDefault(next, Set.of()));
      }
    }
    return origins;
  }

  private static boolean isCallOf(Pattern methods, AbstractInsnNode instruction) {
    if (!(instruction instanceof MethodInsnNode)) {
      return false;
    }
    MethodInsnNode call = (MethodInsnNode) instruction;
    return methods.matcher(call.owner + "." + call.name).matches();
  }

  private void addInput(AbstractInsnNode target, SourceValue value) {
    inputs.computeIfAbsent(target, absent -> new HashSet<>()).addAll(value.insns);
  }

  private AbstractInsnNode variable(String key) {
    return variables.computeIfAbsent(key, absent -> new InsnNode(Opcodes.NOP));
  }

  private AbstractInsnNode staticField(AbstractInsnNode access) {
    FieldInsnNode field = (FieldInsnNode) access;
    return variable(field.owner + "." + field.name);
  }

  private AbstractInsnNode parameter(String owner, String method, String descriptor, int slot) {
    return variable(owner + "." + method + descriptor + slot);
  }

  private void passArguments(String owner, String method, String descriptor, List<? extends SourceValue> arguments) {
    int slot = 0;
    for (SourceValue argument : arguments) {
      addInput(parameter(owner, method, descriptor, slot), argument);
      slot += argument.size;
    }
  }

  /** Records where the values of one method come from, and where they go. */
  private final class Recorder extends SourceInterpreter {
    private final ClassNode type;
    private final MethodNode method;

    Recorder(ClassNode type, MethodNode method) {
      super(Opcodes.ASM9);
      this.type = type;
      this.method = method;
    }

    @Override
    public SourceValue newParameterValue(boolean isInstanceMethod, int slot, Type parameterType) {
      return new SourceValue(parameterType.getSize(), parameter(type.name, method.name, method.desc, slot));
    }

    @Override
    public SourceValue copyOperation(AbstractInsnNode instruction, SourceValue value) {
      return value;
    }

    @Override
    public SourceValue newOperation(AbstractInsnNode instruction) {
      if (instruction instanceof LdcInsnNode && ((LdcInsnNode) instruction).cst instanceof String) {
        constants.put((LdcInsnNode) instruction, ClassFiles.seamOf(type));
      }
      SourceValue value = super.newOperation(instruction);
      boolean readsField = instruction.getOpcode() == Opcodes.GETSTATIC;
      return readsField ? new SourceValue(value.size, staticField(instruction)) : value;
    }

    @Override
    public SourceValue unaryOperation(AbstractInsnNode instruction, SourceValue value) {
      if (instruction.getOpcode() == Opcodes.PUTSTATIC) {
        addInput(staticField(instruction), value);
      }
      return instruction.getOpcode() == Opcodes.CHECKCAST ? value : super.unaryOperation(instruction, value);
    }

    @Override
    public SourceValue naryOperation(AbstractInsnNode instruction, List<? extends SourceValue> operands) {
      if (isCallOf(LOOKUP, instruction)) {
        lookups.addAll(operands);
      } else if (isCallOf(COMPARISON, instruction)) {
        comparisons.add(operands);
      } else if (isCallOf(COLLECTION_ACCESS, instruction)) {
        operands.forEach(operand -> addInput(instruction, operand));
      } else if (instruction instanceof MethodInsnNode) {
        MethodInsnNode call = (MethodInsnNode) instruction;
        passArguments(call.owner, call.name, call.desc, operands);
      } else if (instruction instanceof InvokeDynamicInsnNode) {
        passCapturedValues((InvokeDynamicInsnNode) instruction, operands);
      }
      return super.naryOperation(instruction, operands);
    }

    private void passCapturedValues(InvokeDynamicInsnNode lambda, List<? extends SourceValue> captured) {
      for (Object argument : lambda.bsmArgs) {
        if (argument instanceof Handle) {
          Handle body = (Handle) argument;
          passArguments(body.getOwner(), body.getName(), body.getDesc(), captured);
        }
      }
    }
  }
}
